import * as fc from "fast-check";
import * as assert from "uvu/assert";
import { Model } from "../../rig/placement/model.ts";
import { Key } from "../../../engine/base/bytes.ts";
import * as tree from "../../../engine/base/tree.ts";
import type { RangeIndex } from "../../../engine/placement/policy/range-index.ts";
import { labelRulesOf, noLabelRules } from "../../../engine/placement/policy/region-labels.ts";
import {
  DEFAULT_RULE,
  defaultRules,
  editRules,
  RULE_ROLES,
  type RuleEdit,
  type RuleSet,
  ruleSetOf,
} from "../../../engine/placement/policy/rules.ts";
import {
  ScatterRegionRequest,
  type ScatterRegionResponse,
} from "../../../engine/protocol/gen/pdpb.ts";
import { suite } from "../../harness.ts";

const test = suite("placement/large-requests");

function modelOf(regions: number): Model {
  const model = new Model({ schedulers: [] });
  for (let i = 0; i < 3; i++) model.addStore();
  model.createRegions(
    regions,
    () => 100,
    () => [1, 2, 3],
  );
  return model;
}

test("scattering and cancelling take 512 regions a step; the reply follows the last", () => {
  const { member, regions } = modelOf(1200);
  const regionsId = [7, ...regions.map(({ region }) => region.id), 8];
  const replies: ScatterRegionResponse[] = [];
  const progress = (): number[][] =>
    [0, 1, 2].map((i) => {
      if (i > 0) member.tick();
      member.flush();
      return [member.context.leadership.scheduling.running.size, replies.length];
    });
  member.send(
    "ScatterRegion",
    ScatterRegionRequest.make({ header: member.header, regionsId }),
    (reply) => replies.push(reply),
  );
  assert.equal(progress(), [
    [511, 0],
    [1023, 0],
    [1200, 1],
  ]);
  assert.equal([replies[0]?.failedRegionsId, replies[0]?.finishedPercentage], [[7, 8], 99]);
  member.order({ type: "cancel_operator", region: 0 });
  assert.equal(
    progress().map(([running]) => running),
    [688, 176, 0],
  );
});

test("a change with too many prefixes or sets of constraints is refused", () => {
  const { member } = modelOf(1);
  const refusal = (length: number, editOf: (id: string) => RuleEdit): string => {
    const edits = Array.from({ length }, (_, i) => editOf(String(i)));
    return member.order({ type: "change_policy", changes: [{ type: "edit_rules", edits }] });
  };
  assert.match(
    refusal(65, (id) => ({ type: "delete_rule", group: "pd", id, prefix: true })),
    "at most 64",
  );
  assert.match(
    refusal(1025, (key) => ({
      type: "set_rule",
      rule: { ...DEFAULT_RULE, constraints: [{ key, op: "notExists", values: [] }] },
    })),
    "at most 1024",
  );
});

const anyKey = fc.constantFrom("", "a", "a\0", "b", "c", "d", "e").map(Key);
const anySpan = fc
  .tuple(anyKey, anyKey)
  .map(([startKey, end]) => ({ startKey, endKey: end > startKey ? end : Key("") }));
const anyGroup = fc.constantFrom("a", "pd", "z");
const anyId = fc.constantFrom("1", "12", "2", "default");
const ordering = { index: fc.nat(1), override: fc.boolean() };
const anyEdit: fc.Arbitrary<RuleEdit> = fc.oneof(
  {
    weight: 8,
    arbitrary: fc
      .tuple(
        anySpan,
        fc.record({
          group: anyGroup,
          id: anyId,
          role: fc.constantFrom("voter", ...RULE_ROLES),
          ...ordering,
        }),
      )
      .map(([span, fields]): RuleEdit => ({
        type: "set_rule",
        rule: { ...DEFAULT_RULE, ...span, ...fields },
      })),
  },
  {
    weight: 5,
    arbitrary: fc.record({
      type: fc.constant("delete_rule"),
      group: anyGroup,
      id: anyId,
      prefix: fc.boolean(),
    }),
  },
  {
    weight: 3,
    arbitrary: fc.record({
      type: fc.constant("set_group"),
      group: fc.record({ id: anyGroup, ...ordering }),
    }),
  },
  { weight: 1, arbitrary: fc.constant<RuleEdit>({ type: "delete_all" }) },
);

const contents = (
  set: string | { readonly rules: unknown; readonly index: RangeIndex<unknown> },
): unknown => (typeof set === "string" ? set : [set.rules, [...tree.entries(set.index)]]);

function rebuild(before: RuleSet, edits: readonly RuleEdit[]): RuleSet | string {
  let { rules } = before;
  const groups = new Map(before.groups);
  for (const edit of edits) {
    if (edit.type === "set_rule")
      rules = [
        ...rules.filter(({ group, id }) => group !== edit.rule.group || id !== edit.rule.id),
        edit.rule,
      ];
    else if (edit.type === "delete_rule")
      rules = rules.filter(
        ({ group, id }) =>
          group !== edit.group || !(edit.prefix ? id.startsWith(edit.id) : id === edit.id),
      );
    else if (edit.type === "set_group") groups.set(edit.group.id, edit.group);
    else {
      rules = [];
      groups.clear();
    }
  }
  return ruleSetOf(rules, groups);
}

test("edited placement rules have the index, or the error, of a full rebuild", async () => {
  await fc.assert(
    fc.property(fc.array(fc.array(anyEdit, { maxLength: 3 }), { minLength: 20 }), (changes) => {
      let rules = defaultRules();
      for (const edits of changes) {
        const next = editRules(rules, edits);
        assert.equal(contents(next), contents(rebuild(rules, edits)));
        if (typeof next !== "string") rules = next;
      }
    }),
  );
});

test("edited label rules have the index of a full rebuild", async () => {
  const anyRule = fc.record({
    id: anyId,
    index: fc.nat(1),
    ranges: fc.array(anySpan, { maxLength: 2 }),
  });
  await fc.assert(
    fc.property(fc.array(anyRule, { minLength: 10 }), (changes) => {
      let labels = noLabelRules();
      for (const rule of changes) {
        const rules = labels.rules.filter(({ id }) => id !== rule.id);
        if (rule.ranges.length > 0) rules.push({ ...rule, labels: [] });
        const next = labelRulesOf(rules, labels);
        assert.equal(contents(next), contents(labelRulesOf(rules)));
        if (typeof next !== "string") labels = next;
      }
    }),
  );
});

test.run();
