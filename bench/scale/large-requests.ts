/** The steps of the largest requests that the placement driver accepts. */
import type { PolicyChange } from "../../engine/placement/policy/policy.ts";
import { DEFAULT_RULE, MAX_RULES } from "../../engine/placement/policy/rules.ts";
import { MAX_OPERATORS } from "../../engine/placement/schedule/operators/controller.ts";
import { ScatterRegionRequest } from "../../engine/protocol/gen/pdpb.ts";
import { StepTimes } from "../step-times.ts";
import { borderAt, type Model } from "./model.ts";

const EDITS = 20;

export function largeRequests(model: Model): void {
  const { member } = model;
  const measure = (title: string, request: () => void): void => {
    const times = new StepTimes();
    member.around = (take) => times.time(take);
    request();
    console.log(`${title}: ${times.describe()}`);
  };
  const regionsId = model.regions.slice(0, MAX_OPERATORS).map(({ region }) => region.id);
  measure(`scatter ${regionsId.length} regions, first 5 s`, () => {
    member.send("ScatterRegion", ScatterRegionRequest.make({ header: member.header, regionsId }));
    model.run(5000);
  });
  const all = Array.from({ length: MAX_RULES - 1 }, (_, i) => i + 1);
  for (const [name, changeOf] of [
    ["placement rules", setRules],
    ["label rules", setLabels],
  ] as const) {
    measure(`set ${all.length} ${name} at once`, () => member.change(changeOf(all)));
    measure(`change one of them, ${EDITS} times`, () => {
      for (let i = 1; i <= EDITS; i++) member.change(changeOf([100 * i]));
    });
  }
}

const setRules = (tables: readonly number[]): PolicyChange => ({
  type: "edit_rules",
  edits: tables.map((i) => ({
    type: "set_rule",
    rule: { ...DEFAULT_RULE, group: `table-${i}`, startKey: borderAt(i), endKey: borderAt(i + 1) },
  })),
});

const setLabels = (tables: readonly number[]): PolicyChange => ({
  type: "edit_label_rules",
  remove: [],
  set: tables.map((i) => ({
    id: `table-${i}`,
    index: 0,
    labels: [{ key: "merge_option", value: "deny", ttlMs: 0, startMs: 0 }],
    ranges: [{ startKey: borderAt(i), endKey: borderAt(i + 1) }],
  })),
});
