/** Rules that label key ranges, and the labels of a region. */
import { hex } from "../../engine/base/bytes.ts";
import { labelsOf, liveRules } from "../../engine/placement/policy/region-labels.ts";
import type { LabelRule, RegionLabel } from "../../engine/placement/policy/region-labels.ts";
import { json } from "../../runtime/http/server.ts";
import type { Page } from "../../runtime/http/server.ts";
import { changePolicy } from "./context.ts";
import type { ApiContext, Resource } from "./context.ts";
import { duration, time } from "./format.ts";
import {
  bodyOf,
  durationMs,
  expected,
  hexKey,
  integer,
  list,
  notFound,
  oneOf,
  record,
  string,
} from "./input.ts";
import { findRegion } from "./region-json.ts";

export function regionLabelRoutes(api: ApiContext): Resource {
  const { driver } = api;
  const rules = (): readonly LabelRule[] =>
    liveRules(driver.state.catalog.policy.labels, Date.now());
  const find = (id: string): LabelRule =>
    rules().find((rule) => rule.id === id) ?? notFound(`region label rule ${id}`);
  const labels = (id: string): ReadonlyMap<string, string> =>
    labelsOf(driver.state.catalog.policy.labels, findRegion(driver.state, id).region, Date.now());
  const edit = (set: LabelRule[], remove: string[]): Promise<Page> =>
    changePolicy(
      api,
      [{ type: "edit_label_rules", set, remove }],
      "Update region label rules successfully.",
    );
  return {
    "GET /config/region-label/rules": () => json(rules().map(ruleJson)),
    "GET /config/region-label/rules/ids": (_, __, request) => {
      const ids = new Set(list(bodyOf(request), "ids", string));
      return json(
        rules()
          .filter(({ id }) => ids.has(id))
          .map(ruleJson),
      );
    },
    "GET /config/region-label/rule/*": (id) => json(ruleJson(find(id))),
    "POST /config/region-label/rule": (_, __, request) =>
      edit([parseRule(bodyOf(request), "rule")], []),
    "DELETE /config/region-label/rule/*": (id) => edit([], [find(id).id]),
    "PATCH /config/region-label/rules": (_, __, request) => {
      const { sets, deletes } = record(bodyOf(request), "patch", ["sets", "deletes"]);
      return edit(list(sets, "sets", parseRule), list(deletes, "deletes", string));
    },
    "GET /region/id/*/labels": (id) =>
      json([...labels(id)].map(([key, value]) => ({ key, value }))),
    "GET /region/id/*/label/*": (id, _, { names: [, key = ""] }) => json(labels(id).get(key) ?? ""),
  };
}

const ruleJson = ({ id, index, labels, ranges }: LabelRule): object => ({
  id,
  index,
  labels: labels.map(({ key, value, ttlMs, startMs }) =>
    ttlMs === 0 ? { key, value } : { key, value, ttl: duration(ttlMs), start_at: time(startMs) },
  ),
  rule_type: "key-range",
  data: ranges.map(({ startKey, endKey }) => ({ start_key: hex(startKey), end_key: hex(endKey) })),
});

function parseRule(value: unknown, name: string): LabelRule {
  const rule = record(value, name, ["id", "index", "labels", "rule_type", "data"]);
  oneOf(rule.rule_type, `${name}.rule_type`, ["key-range"]);
  return {
    id: string(rule.id, `${name}.id`),
    index: integer(rule.index ?? 0, `${name}.index`),
    labels: list(rule.labels, `${name}.labels`, parseLabel),
    ranges: list(rule.data, `${name}.data`, (item, at) => {
      const range = record(item, at, ["start_key", "end_key"]);
      return {
        startKey: hexKey(range.start_key, `${at}.start_key`),
        endKey: hexKey(range.end_key, `${at}.end_key`),
      };
    }),
  };
}

function parseLabel(value: unknown, name: string): RegionLabel {
  const label = record(value, name, ["key", "value", "ttl", "start_at"]);
  const start = string(label.start_at ?? "", `${name}.start_at`);
  const startMs = start === "" ? 0 : Date.parse(start);
  if (!(startMs >= 0)) expected(`${name}.start_at`, "a time", start);
  return {
    key: string(label.key, `${name}.key`),
    value: string(label.value, `${name}.value`),
    // A TTL of 0s has expired, whereas the engine's 0 never does.
    ttlMs: (label.ttl ?? "") === "" ? 0 : Math.max(1, durationMs(label.ttl, `${name}.ttl`)),
    startMs,
  };
}
