/** The size of the policy, and the limits on changes that make it or the stores larger. */
import type { Catalog } from "./catalog.ts";
import {
  allStoresBytes,
  ITEM_BYTES,
  labelBytes,
  MAX_ALL_STORES_BYTES,
  MAX_POLICY_BYTES,
  MAX_STORE_BYTES,
  storeBytes,
  textBytes,
} from "../limits.ts";
import { applyPolicy } from "./policy.ts";
import type { Policy, PolicyChange } from "../policy/policy.ts";
import type { KeySpan } from "../policy/range-index.ts";
import type { LabelRule } from "../policy/region-labels.ts";
import type { Rule, RuleEdit } from "../policy/rules.ts";

/** The most that some changes can add. */
export interface Growth {
  readonly policy: number;
  readonly stores: number;
}

export const growthOf = (changes: readonly PolicyChange[]): Growth => ({
  policy: sum(changes, changeBytes),
  stores: sum(changes, (one) => (one.type === "set_store_labels" ? labelBytes(one.labels) : 0)),
});

/** `pending` is the growth of the changes that are proposed and not yet applied. */
export function sizeProblem(
  catalog: Catalog,
  changes: readonly PolicyChange[],
  pending: Growth,
): string | undefined {
  const growth = growthOf(changes);
  if (growth.policy === 0) return undefined;
  const before = policyBytes(catalog.policy);
  const room = MAX_POLICY_BYTES - pending.policy;
  if (growth.stores === 0 && before + growth.policy <= room) return undefined;
  const next = applyPolicy(catalog, changes);
  if (typeof next === "string") return next;
  if (policyBytes(next.policy) > Math.max(before, room)) {
    return `rules, region labels and store options may have ${MAX_POLICY_BYTES} bytes in all: delete some first`;
  }
  return growth.stores === 0 ? undefined : labelsProblem(catalog, next, pending.stores);
}

/** Without the settings and schedulers, of which there is a fixed number. */
export const policyBytes = ({ stores, rules, labels }: Policy): number =>
  sum([...stores.values()], (store) => ITEM_BYTES + labelBytes(store.labels)) +
  sum(rules.rules, ruleBytes) +
  sum([...rules.groups.keys()], groupBytes) +
  sum(labels.rules, labelRuleBytes);

function labelsProblem(before: Catalog, after: Catalog, pending: number): string | undefined {
  const sizes = new Map(before.stores.map((store) => [store.id, storeBytes(store)]));
  if (after.stores.some((one) => storeBytes(one) > Math.max(sizes.get(one.id)!, MAX_STORE_BYTES)))
    return `a store's addresses and labels may have ${MAX_STORE_BYTES} bytes`;
  const limit = Math.max(allStoresBytes(before.stores), MAX_ALL_STORES_BYTES - pending);
  return allStoresBytes(after.stores) > limit
    ? `the addresses and labels of all stores may have ${MAX_ALL_STORES_BYTES} bytes`
    : undefined;
}

/** Options of a store count as 0, so that a leader can be evicted whatever the size is. */
function changeBytes(change: PolicyChange): number {
  if (change.type === "edit_rules") return sum(change.edits, editBytes);
  if (change.type === "edit_label_rules") return sum(change.set, labelRuleBytes);
  return change.type === "set_store_labels" ? ITEM_BYTES + labelBytes(change.labels) : 0;
}

function editBytes(edit: RuleEdit): number {
  if (edit.type === "set_rule") return ruleBytes(edit.rule);
  return edit.type === "set_group" ? groupBytes(edit.group.id) : 0;
}

const spanBytes = ({ startKey, endKey }: KeySpan): number =>
  ITEM_BYTES + startKey.length + endKey.length;

const ruleBytes = (rule: Rule): number =>
  spanBytes(rule) +
  textBytes([rule.group, rule.id, rule.isolationLevel, ...rule.locationLabels]) +
  sum(rule.constraints, ({ key, op, values }) => textBytes([key, op]) + textBytes(values));

/** A group's id is stored twice. */
const groupBytes = (id: string): number => ITEM_BYTES + textBytes([id, id]);

const labelRuleBytes = ({ id, labels, ranges }: LabelRule): number =>
  ITEM_BYTES + textBytes([id]) + labelBytes(labels) + sum(ranges, spanBytes);

const sum = <T>(items: readonly T[], sizeOf: (item: T) => number): number =>
  items.reduce((total, item) => total + sizeOf(item), 0);
