/** The leader's checks of a policy change before it is proposed. */
import { unreachable } from "../../base/assert.ts";
import { EMPTY_KEY, hex, type Key } from "../../base/bytes.ts";
import { ceilMemcomparable, encodeMemcomparable } from "../../base/memcomparable.ts";
import { type Store, StoreState } from "../../protocol/gen/metapb.ts";
import { type PolicyChange, SCHEDULER_NAMES } from "./policy.ts";
import { isEmptySpan } from "./range-index.ts";
import type { LabelRule } from "./region-labels.ts";
import {
  CONSTRAINT_OPS,
  matchesConstraints,
  type Rule,
  RULE_ROLES,
  type RuleEdit,
} from "./rules.ts";
import {
  storeLabelProblem,
  locationProblem,
  MAX_STORE_LIMIT,
  MIN_STORE_LIMIT,
  type SettingName,
  type Settings,
  SETTINGS,
  settingsProblem,
} from "./settings.ts";

/** Limits the size of a boundary that PD is asked to create. */
export const MAX_SPLIT_KEY_BYTES: number = 64 << 10;

const MAX_WEIGHT = 1_000_000;
/** Limits the length of a rule, a group or a label rule without its ranges, as JSON. */
const MAX_RULE_LENGTH = 16_384;
/** In one change: each of these takes a pass over a group's rules, or over the stores. */
const MAX_PREFIX_DELETIONS = 64;
const MAX_CONSTRAINT_SETS = 1024;

export function changeProblem(
  change: PolicyChange,
  settings: Settings,
  stores: readonly Store[],
): string | undefined {
  switch (change.type) {
    case "set_settings":
      return settingsProblem(settings, change.settings);
    case "set_temporary_settings":
      return (
        settingsProblem(settings, change.settings) ??
        firstProblem(Object.keys(change.settings) as SettingName[], (name) =>
          SETTINGS[name].section === "schedule" && !name.endsWith("-space-ratio")
            ? undefined
            : `${name} cannot be set temporarily`,
        )
      );
    case "set_store_weight":
      return [change.leader, change.region].every((weight) => weight >= 0 && weight <= MAX_WEIGHT)
        ? undefined
        : `a weight must be from 0 to ${MAX_WEIGHT}`;
    case "set_store_limit":
      return change.rate >= MIN_STORE_LIMIT && change.rate <= MAX_STORE_LIMIT
        ? undefined
        : `a rate must be from ${MIN_STORE_LIMIT} to ${MAX_STORE_LIMIT}`;
    case "set_store_labels":
      return firstProblem(change.labels, storeLabelProblem);
    case "set_scheduler":
    case "pause_scheduler":
      if (!SCHEDULER_NAMES.includes(change.name)) return `scheduler ${change.name} not found`;
      return change.type === "set_scheduler" &&
        change.enabled &&
        change.name === "evict-leader-scheduler"
        ? "evict-leader-scheduler needs a store"
        : undefined;
    case "edit_rules":
      if (!settings["enable-placement-rules"]) return "placement rules feature is disabled";
      return editsProblem(change.edits, settings, stores);
    case "edit_label_rules":
      return firstProblem(change.set, labelRuleProblem);
    case "set_leader_priority":
      return change.priority === (change.priority | 0)
        ? undefined
        : "a leader priority must be an integer of 32 bits";
    case "remove_tombstones":
    case "evict_leader":
    case "expire_labels":
    case "expire_settings":
      return undefined;
    default:
      return unreachable(change);
  }
}

/** Transactional clients decode region boundaries, so only a raw cluster splits at any key. */
export const isValidBoundary = (settings: Settings, key: Key): boolean =>
  key === EMPTY_KEY || settings["key-type"] === "raw" || ceilMemcomparable(key) === key;

function editsProblem(
  edits: readonly RuleEdit[],
  settings: Settings,
  stores: readonly Store[],
): string | undefined {
  const prefixes = edits.filter(
    (edit) => edit.type === "delete_rule" && edit.prefix && edit.id !== "",
  );
  if (prefixes.length > MAX_PREFIX_DELETIONS)
    return `at most ${MAX_PREFIX_DELETIONS} deletions by prefix are allowed at once`;
  const present = stores.filter(({ state }) => state !== StoreState.Tombstone);
  const checked = new Set<string>();
  return firstProblem(edits, (edit) => editProblem(edit, settings, present, checked));
}

/** `checked` collects the constraints that have been compared with the stores. */
function editProblem(
  edit: RuleEdit,
  settings: Settings,
  present: readonly Store[],
  checked: Set<string>,
): string | undefined {
  if (JSON.stringify(edit).length > MAX_RULE_LENGTH)
    return `a rule is longer than ${MAX_RULE_LENGTH} characters`;
  if (edit.type === "set_group" && edit.group.id === "") return "group ID should not be empty";
  if (edit.type !== "set_rule") return undefined;
  const { rule } = edit;
  const problem = ruleProblem(rule, settings);
  if (problem !== undefined) return `invalid rule content, ${problem}`;
  const constraints = JSON.stringify(rule.constraints);
  if (checked.has(constraints)) return undefined;
  if (checked.add(constraints).size > MAX_CONSTRAINT_SETS)
    return `at most ${MAX_CONSTRAINT_SETS} different sets of label constraints are allowed at once`;
  if (
    present.length === 0 ||
    present.some(({ labels }) => matchesConstraints(labels, rule.constraints))
  )
    return undefined;
  return `invalid rule content, rule '${rule.id}' from rule group '${rule.group}' can not match any store`;
}

function ruleProblem(rule: Rule, settings: Settings): string | undefined {
  if (rule.group === "") return "group ID should not be empty";
  if (rule.id === "") return "ID should not be empty";
  if (isEmptySpan(rule)) return "the end key must be greater than the start key";
  const key = [rule.startKey, rule.endKey].find((boundary) => !isValidBoundary(settings, boundary));
  if (key !== undefined)
    return `key ${hex(key)} must be memcomparable-encoded unless key-type is raw: encoded, it is ${hex(encodeMemcomparable(key))}`;
  if (!RULE_ROLES.includes(rule.role)) return `invalid role ${rule.role}`;
  if (!Number.isInteger(rule.count) || rule.count < 1) return `invalid count ${rule.count}`;
  if (rule.role === "leader" && rule.count > 1)
    return `a leader rule has count 1, not ${rule.count}`;
  const constraint = rule.constraints.find(({ op }) => !CONSTRAINT_OPS.includes(op));
  if (constraint !== undefined) return `invalid op ${constraint.op}`;
  return locationProblem(rule.locationLabels, rule.isolationLevel);
}

function labelRuleProblem({ id, labels, ranges }: LabelRule): string | undefined {
  if (id === "") return "a label rule needs an id";
  if (JSON.stringify([id, labels]).length > MAX_RULE_LENGTH)
    return `a label rule is longer than ${MAX_RULE_LENGTH} characters`;
  if (labels.length === 0) return `label rule ${id} has no labels`;
  if (labels.some(({ key, value }) => key === "" || value === ""))
    return `label rule ${id} has an empty label key or value`;
  if (ranges.length === 0) return `label rule ${id} has no key ranges`;
  if (
    ranges.some((span) => Math.max(span.startKey.length, span.endKey.length) > MAX_SPLIT_KEY_BYTES)
  )
    return `label rule ${id} has a key of more than ${MAX_SPLIT_KEY_BYTES} bytes`;
  return ranges.some(isEmptySpan)
    ? `label rule ${id}: the end key must be greater than the start key`
    : undefined;
}

function firstProblem<T>(
  items: readonly T[],
  check: (item: T) => string | undefined,
): string | undefined {
  for (const item of items) {
    const problem = check(item);
    if (problem !== undefined) return problem;
  }
  return undefined;
}
