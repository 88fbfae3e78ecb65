/**
 * Placement rules and their groups, with PD's order and overrides. A rule set is valid only if
 * every key has a voter and at most one leader.
 */
import { assert, unreachable } from "../../base/assert.ts";
import { EMPTY_KEY, hex } from "../../base/bytes.ts";
import * as tree from "../../base/tree.ts";
import type { StoreLabel } from "../../protocol/gen/metapb.ts";
import {
  compareText,
  reindexRanges,
  type KeySpan,
  MAX_OVERLAP,
  type RangeIndex,
} from "./range-index.ts";
import { MAX_REPLICAS } from "./settings.ts";

export type RuleRole = "voter" | "leader" | "follower" | "learner";
export const RULE_ROLES: readonly RuleRole[] = ["voter", "leader", "follower", "learner"];

export interface LabelConstraint {
  readonly key: string;
  readonly op: "in" | "notIn" | "exists" | "notExists";
  readonly values: readonly string[];
}
export const CONSTRAINT_OPS: readonly LabelConstraint["op"][] = [
  "in",
  "notIn",
  "exists",
  "notExists",
];

export interface Rule extends KeySpan {
  readonly group: string;
  readonly id: string;
  readonly index: number;
  /** Disables the earlier rules of its group. */
  readonly override: boolean;
  readonly role: RuleRole;
  readonly count: number;
  readonly constraints: readonly LabelConstraint[];
  readonly locationLabels: readonly string[];
  /** A location label in which all peers of the rule must differ, or empty. */
  readonly isolationLevel: string;
}

export interface RuleGroup {
  readonly id: string;
  readonly index: number;
  /** Disables the rules of earlier groups. */
  readonly override: boolean;
}

export interface Bundle extends RuleGroup {
  readonly rules: readonly Rule[];
}

export type RuleEdit =
  | { readonly type: "set_rule"; readonly rule: Rule }
  /** With `prefix`, all rules of the group whose id starts with `id`. */
  | {
      readonly type: "delete_rule";
      readonly group: string;
      readonly id: string;
      readonly prefix: boolean;
    }
  /** Index 0 without override is the default, and deletes the group's configuration. */
  | { readonly type: "set_group"; readonly group: RuleGroup }
  | { readonly type: "delete_all" };

export interface RuleSet {
  /** The rules, in the order in which they apply. */
  readonly rules: readonly Rule[];
  readonly groups: ReadonlyMap<string, RuleGroup>;
  /** The rules in force, after overrides. */
  readonly index: RangeIndex<Rule>;
}

export const MAX_RULES = 16_384;

const NO_RULES: RuleSet = { rules: [], groups: new Map(), index: tree.empty() };

/** The count, location labels and isolation level of `pd/default` are the replication settings. */
export const DEFAULT_RULE: Rule = {
  group: "pd",
  id: "default",
  index: 0,
  override: false,
  startKey: EMPTY_KEY,
  endKey: EMPTY_KEY,
  role: "voter",
  count: 1,
  constraints: [],
  locationLabels: [],
  isolationLevel: "",
};

export const isDefaultRule = ({ group, id }: Rule): boolean => group === "pd" && id === "default";

export function defaultRules(): RuleSet {
  const rules = ruleSetOf([DEFAULT_RULE], new Map());
  assert(typeof rules !== "string", "the default rule is valid");
  return rules;
}

/** The edits that replace a group and its rules. An empty bundle deletes them. */
export const bundleEdits = ({ id, index, override, rules }: Bundle): readonly RuleEdit[] => [
  { type: "delete_rule", group: id, id: "", prefix: true },
  { type: "set_group", group: { id, index, override } },
  ...rules.map((rule): RuleEdit => ({ type: "set_rule", rule })),
];

/** The rule set after all edits, or why it would be invalid. */
export function editRules(before: RuleSet, edits: readonly RuleEdit[]): RuleSet | string {
  const cleared = edits.findLastIndex(({ type }) => type === "delete_all");
  const base = cleared < 0 ? before : NO_RULES;
  const later = edits.slice(cleared + 1).filter((edit) => edit.type !== "delete_all");
  const groups = new Map(base.groups);
  // The map has only the groups that an edit names.
  const byGroup = new Map(later.map((edit) => [groupOf(edit), new Map<string, Rule>()]));
  const rules: Rule[] = [];
  for (const rule of base.rules) {
    const own = byGroup.get(rule.group);
    if (own === undefined) rules.push(rule);
    else own.set(rule.id, rule);
  }
  const changed: Rule[] = [];
  for (const edit of later) {
    const own = byGroup.get(groupOf(edit))!;
    const remove = (id: string): void => {
      const old = own.get(id);
      if (old !== undefined) changed.push(old);
      own.delete(id);
    };
    switch (edit.type) {
      case "set_rule":
        remove(edit.rule.id);
        own.set(edit.rule.id, edit.rule);
        changed.push(edit.rule);
        break;
      case "delete_rule":
        for (const id of edit.prefix ? own.keys() : [edit.id])
          if (id.startsWith(edit.id)) remove(id);
        break;
      case "set_group":
        if (edit.group.index === 0 && !edit.group.override) groups.delete(edit.group.id);
        else groups.set(edit.group.id, edit.group);
        break;
      default:
        unreachable(edit);
    }
  }
  for (const [id, own] of byGroup) {
    const isReconfigured = groups.get(id) !== base.groups.get(id);
    for (const rule of own.values()) {
      rules.push(rule);
      if (isReconfigured) changed.push(rule);
    }
  }
  return reindex(base, rules, groups, changed);
}

function groupOf(edit: Exclude<RuleEdit, { type: "delete_all" }>): string {
  if (edit.type === "set_rule") return edit.rule.group;
  return edit.type === "set_group" ? edit.group.id : edit.group;
}

export const ruleSetOf = (rules: readonly Rule[], groups: RuleSet["groups"]): RuleSet | string =>
  reindex(NO_RULES, rules, groups, rules);

function reindex(
  before: RuleSet,
  rules: readonly Rule[],
  groups: RuleSet["groups"],
  changed: readonly Rule[],
): RuleSet | string {
  if (Math.max(rules.length, groups.size) > MAX_RULES)
    return `at most ${MAX_RULES} rules and groups are allowed`;
  const compare = (a: Rule, b: Rule): number =>
    a.group === b.group
      ? a.index - b.index || compareText(a.id, b.id)
      : (groups.get(a.group)?.index ?? 0) - (groups.get(b.group)?.index ?? 0) ||
        compareText(a.group, b.group);
  let refusal: string | undefined;
  const index = reindexRanges(
    before.index,
    rules,
    changed,
    (some) => afterOverrides(some.toSorted(compare), groups),
    (key, applied) => {
      const problem = rolesProblem(applied);
      if (problem !== undefined) refusal ??= `${problem} for the range from "${hex(key)}"`;
    },
  );
  if (index === undefined) return `more than ${MAX_OVERLAP} rules overlap`;
  return refusal ?? { rules: rules.toSorted(compare), groups, index };
}

function afterOverrides(sorted: readonly Rule[], groups: RuleSet["groups"]): readonly Rule[] {
  let applied: Rule[] = [];
  for (const rule of sorted) {
    if (groups.get(rule.group)?.override === true)
      applied = applied.filter(({ group }) => group === rule.group);
    if (rule.override) applied = applied.filter(({ group }) => group !== rule.group);
    applied.push(rule);
  }
  return applied;
}

function rolesProblem(rules: readonly Rule[]): string | undefined {
  if (rules.length === 0) return "no rule";
  const leaders = rules.filter(({ role }) => role === "leader").length;
  if (leaders > 1) return "multiple leader replicas";
  if (leaders === 0 && !rules.some(({ role }) => role === "voter"))
    return "needs at least one leader or voter";
  const replicas = rules.reduce((sum, { count }) => sum + count, 0);
  return replicas > MAX_REPLICAS ? `more than ${MAX_REPLICAS} replicas` : undefined;
}

/** Label keys are compared without case. Empty if the store has no such label. */
export const labelValue = (labels: readonly StoreLabel[], key: string): string =>
  labels.find((label) => label.key.toLowerCase() === key.toLowerCase())?.value ?? "";

/** As in PD, a store with an exclusive label matches only rules that name that label. */
export function matchesConstraints(
  labels: readonly StoreLabel[],
  constraints: readonly LabelConstraint[],
): boolean {
  const isReserved = labels.some(
    (label) => isExclusive(label) && !constraints.some(({ key }) => key === label.key),
  );
  return (
    !isReserved &&
    constraints.every(({ key, op, values }) => {
      const value = labelValue(labels, key);
      if (op === "exists" || op === "notExists") return (value !== "") === (op === "exists");
      return (value !== "" && values.includes(value)) === (op === "in");
    })
  );
}

const isExclusive = ({ key, value }: StoreLabel): boolean =>
  key.startsWith("$") || key === "exclusive" || (key === "engine" && value !== "tikv");
