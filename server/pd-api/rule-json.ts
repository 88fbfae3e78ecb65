/** Placement rules, groups and bundles to and from PD's JSON. The engine checks their meaning. */
import { hex } from "../../engine/base/bytes.ts";
import { CONSTRAINT_OPS, RULE_ROLES } from "../../engine/placement/policy/rules.ts";
import type {
  Bundle,
  LabelConstraint,
  Rule,
  RuleEdit,
  RuleGroup,
} from "../../engine/placement/policy/rules.ts";
import {
  badRequest,
  boolean,
  hexKey,
  integer,
  list,
  object,
  oneOf,
  record,
  string,
} from "./input.ts";

const RULE_FIELDS = [
  "group_id",
  "id",
  "index",
  "override",
  "start_key",
  "end_key",
  "role",
  "is_witness",
  "count",
  "label_constraints",
  "location_labels",
  "isolation_level",
  "version",
  "create_timestamp",
] as const;

export const ruleJson = (rule: Rule): object => ({
  group_id: rule.group,
  id: rule.id,
  index: rule.index || undefined,
  override: rule.override || undefined,
  start_key: hex(rule.startKey),
  end_key: hex(rule.endKey),
  role: rule.role,
  is_witness: false,
  count: rule.count,
  label_constraints: rule.constraints.length > 0 ? rule.constraints : undefined,
  location_labels: rule.locationLabels.length > 0 ? rule.locationLabels : undefined,
  isolation_level: rule.isolationLevel || undefined,
});

export const groupJson = ({ id, index, override }: RuleGroup): object => ({
  id,
  index: index || undefined,
  override: override || undefined,
});

export const bundleJson = ({ id, index, override, rules }: Bundle): object => ({
  group_id: id,
  group_index: index,
  group_override: override,
  rules: rules.map(ruleJson),
});

export function parseRule(value: unknown, name: string): Rule {
  const rule = record(value, name, RULE_FIELDS);
  if (boolean(rule.is_witness ?? false, `${name}.is_witness`))
    badRequest("witness replicas are not supported");
  return {
    group: string(rule.group_id ?? "", `${name}.group_id`),
    id: string(rule.id, `${name}.id`),
    index: integer(rule.index ?? 0, `${name}.index`),
    override: boolean(rule.override ?? false, `${name}.override`),
    startKey: hexKey(rule.start_key ?? "", `${name}.start_key`),
    endKey: hexKey(rule.end_key ?? "", `${name}.end_key`),
    role: oneOf(rule.role, `${name}.role`, RULE_ROLES),
    count: integer(rule.count, `${name}.count`),
    constraints: list(rule.label_constraints, `${name}.label_constraints`, parseConstraint),
    locationLabels: list(rule.location_labels, `${name}.location_labels`, string),
    isolationLevel: string(rule.isolation_level ?? "", `${name}.isolation_level`),
  };
}

function parseConstraint(value: unknown, name: string): LabelConstraint {
  const { key, op, values } = record(value, name, ["key", "op", "values"]);
  return {
    key: string(key, `${name}.key`),
    op: oneOf(op, `${name}.op`, CONSTRAINT_OPS),
    values: list(values, `${name}.values`, string),
  };
}

/** One item of `POST /config/rules/batch`. */
export function parseRuleEdit(value: unknown, name: string): RuleEdit {
  const { action, delete_by_id_prefix: prefix, ...rule } = object(value, name);
  if (oneOf(action, `${name}.action`, ["add", "del"]) === "add") {
    return { type: "set_rule", rule: parseRule(rule, name) };
  }
  return {
    type: "delete_rule",
    group: string(rule["group_id"], `${name}.group_id`),
    id: string(rule["id"], `${name}.id`),
    prefix: boolean(prefix ?? false, `${name}.delete_by_id_prefix`),
  };
}

export function parseGroup(value: unknown): RuleGroup {
  const { id, index, override } = record(value, "group", ["id", "index", "override"]);
  return {
    id: string(id, "id"),
    index: integer(index ?? 0, "index"),
    override: boolean(override ?? false, "override"),
  };
}

/** A bundle without a group id takes `defaultId`, and its rules take the bundle's. */
export function parseBundle(value: unknown, name: string, defaultId = ""): Bundle {
  const bundle = record(value, name, ["group_id", "group_index", "group_override", "rules"]);
  const id = string(bundle.group_id ?? "", `${name}.group_id`) || defaultId;
  const rules = list(bundle.rules, `${name}.rules`, parseRule);
  const stray = rules.find(({ group }) => group !== "" && group !== id);
  if (stray !== undefined) badRequest(`rule group ${stray.group} does not match group ID ${id}`);
  return {
    id,
    index: integer(bundle.group_index ?? 0, `${name}.group_index`),
    override: boolean(bundle.group_override ?? false, `${name}.group_override`),
    rules: rules.map((rule) => ({ ...rule, group: id })),
  };
}
