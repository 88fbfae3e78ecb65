/**
 * Applies policy changes to the catalog: all of a command, or none. Only the catalog decides the
 * result, never a member's configuration. The leader has checked the values (`validate.ts`).
 */
import { unreachable } from "../../base/assert.ts";
import { type Draft, produce } from "../../base/immer.ts";
import { type Store, type StoreLabel, StoreState } from "../../protocol/gen/metapb.ts";
import type { Catalog } from "./catalog.ts";
import { memberOf } from "./peers.ts";
import { withRemovedStores } from "./removed-stores.ts";
import { storeById } from "./stores.ts";
import {
  type Policy,
  type PolicyChange,
  type SchedulerName,
  type SchedulerPolicy,
  storePolicy,
  type StorePolicy,
} from "../policy/policy.ts";
import { type LabelRule, labelRulesOf, liveRules } from "../policy/region-labels.ts";
import { editRules, isDefaultRule, type RuleEdit } from "../policy/rules.ts";
import type { SettingName, Settings } from "../policy/settings.ts";

const MAX_STORE_LABELS = 64;

/** The new catalog, or why nothing changes. */
export function applyPolicy(catalog: Catalog, changes: readonly PolicyChange[]): Catalog | string {
  let current = catalog;
  for (const change of changes) {
    const next = applyChange(current, change);
    if (typeof next === "string") return next;
    current = next;
  }
  return current;
}

/** A registering store keeps the labels that were set online, unless it names the same keys. */
export function withOnlineLabels(policy: Policy, store: Store): Store {
  const { labels } = storePolicy(policy, store.id);
  return labels.length === 0 ? store : { ...store, labels: mergeLabels(labels, store.labels) };
}

function applyChange(catalog: Catalog, change: PolicyChange): Catalog | string {
  const { policy } = catalog;
  switch (change.type) {
    case "set_settings":
      return withSettings(catalog, change.settings);
    case "set_store_weight":
      return editStore(catalog, change.store, (store) => {
        store.leaderWeight = change.leader;
        store.regionWeight = change.region;
      });
    case "set_store_limit": {
      const field = change.limit === "add-peer" ? "addPeerLimit" : "removePeerLimit";
      if (change.store !== 0)
        return editStore(catalog, change.store, (store) => void (store[field] = change.rate));
      return withSettings(withAllStores(catalog, { [field]: 0 }), {
        [`default-${change.limit}-limit`]: change.rate,
      });
    }
    case "set_store_labels":
      return withStoreLabels(catalog, change);
    case "remove_tombstones": {
      const stores = catalog.stores.filter(({ state }) => state !== StoreState.Tombstone);
      const kept = [...policy.stores].filter(([id]) => storeById(stores, id) !== undefined);
      const removed = catalog.stores.flatMap(({ id }) => (storeById(stores, id) ? [] : id));
      const next = withRemovedStores({ ...catalog, stores }, removed);
      return withPolicy(next, { stores: new Map(kept) });
    }
    case "set_scheduler": {
      const isEviction = change.name === "evict-leader-scheduler";
      const next = isEviction ? withAllStores(catalog, { evictLeader: false }) : catalog;
      return editScheduler(next, change.name, (scheduler) => {
        scheduler.enabled = change.enabled;
        scheduler.pausedUntilMs = 0;
      });
    }
    case "pause_scheduler":
      return editScheduler(
        catalog,
        change.name,
        (scheduler) => void (scheduler.pausedUntilMs = change.untilMs),
      );
    case "evict_leader":
      return editStore(catalog, change.store, (store) => void (store.evictLeader = change.evict));
    case "edit_rules":
      return withRules(catalog, change.edits);
    case "edit_label_rules": {
      const added = new Map(change.set.map((rule) => [rule.id, rule]));
      const removed = new Set([...change.remove, ...added.keys()]);
      const kept = policy.labels.rules.filter(({ id }) => !removed.has(id));
      return withLabelRules(catalog, [...kept, ...added.values()]);
    }
    case "expire_labels":
      return withLabelRules(catalog, liveRules(policy.labels, change.wallMs));
    case "set_temporary_settings": {
      const added = Object.entries(change.settings).map(
        ([name, value]) => [name as SettingName, { value, untilMs: change.untilMs }] as const,
      );
      return withTemporary(catalog, new Map([...(policy.temporary ?? []), ...added]), 0);
    }
    case "expire_settings":
      return withTemporary(catalog, policy.temporary, change.wallMs);
    case "set_leader_priority":
      return withPriority(catalog, change.member, change.priority);
    default:
      return unreachable(change);
  }
}

const withPolicy = (catalog: Catalog, changes: Partial<Policy>): Catalog => ({
  ...catalog,
  policy: { ...catalog.policy, ...changes },
});

function withSettings(catalog: Catalog, changes: Partial<Settings>): Catalog {
  const { "max-replicas": maxPeerCount = catalog.maxPeerCount, ...others } = changes;
  return withPolicy(
    { ...catalog, maxPeerCount },
    { settings: { ...catalog.policy.settings, ...others } },
  );
}

/** Keeps those of `settings` that last beyond `wallMs`. */
function withTemporary(catalog: Catalog, settings: Policy["temporary"], wallMs: number): Catalog {
  const live = [...(settings ?? [])].filter(([, { untilMs }]) => untilMs > wallMs);
  const { temporary: _, ...permanent } = catalog.policy;
  const policy = live.length === 0 ? permanent : { ...permanent, temporary: new Map(live) };
  return { ...catalog, policy };
}

/** The priority belongs to the member's name, so it also holds for a replacement. */
function withPriority(catalog: Catalog, member: number, priority: number): Catalog | string {
  if (!catalog.peers.some(({ id }) => memberOf(id) === member)) return `member ${member} not found`;
  const { leaderPriorities: old = [], ...rest } = catalog.policy;
  const kept = [...new Map(old).set(member, priority)].filter(([, value]) => value !== 0);
  const policy = kept.length === 0 ? rest : { ...rest, leaderPriorities: new Map(kept) };
  return { ...catalog, policy };
}

/** Only the one store is drafted: there may be thousands. */
function editStore(
  catalog: Catalog,
  id: number,
  edit: (store: Draft<StorePolicy>) => void,
): Catalog | string {
  if (storeById(catalog.stores, id) === undefined) return `store ${id} not found`;
  const { policy } = catalog;
  return withPolicy(catalog, {
    stores: new Map(policy.stores).set(id, produce(storePolicy(policy, id), edit)),
  });
}

function withAllStores(catalog: Catalog, changes: Partial<StorePolicy>): Catalog {
  const stores = new Map<number, StorePolicy>();
  for (const [id, store] of catalog.policy.stores) stores.set(id, { ...store, ...changes });
  return withPolicy(catalog, { stores });
}

function withStoreLabels(
  catalog: Catalog,
  { store: id, labels, replace }: Extract<PolicyChange, { type: "set_store_labels" }>,
): Catalog | string {
  const merged = (old: readonly StoreLabel[]): readonly StoreLabel[] =>
    mergeLabels(replace ? [] : old, labels);
  const online = merged(storePolicy(catalog.policy, id).labels);
  if (online.length > MAX_STORE_LABELS) return `a store has at most ${MAX_STORE_LABELS} labels`;
  const stores = catalog.stores.map((store) =>
    store.id === id ? { ...store, labels: merged(store.labels) } : store,
  );
  return editStore({ ...catalog, stores }, id, (store) => void (store.labels = [...online]));
}

function mergeLabels(
  old: readonly StoreLabel[],
  added: readonly StoreLabel[],
): readonly StoreLabel[] {
  const byKey = new Map([...old, ...added].map((label) => [label.key.toLowerCase(), label]));
  return [...byKey.values()].filter(({ value }) => value !== "");
}

function editScheduler(
  catalog: Catalog,
  name: SchedulerName,
  edit: (scheduler: Draft<SchedulerPolicy>) => void,
): Catalog {
  const schedulers = produce(catalog.policy.schedulers, (draft) => {
    // immer's drafts do not intercept `getOrInsert`.
    if (!draft.has(name)) draft.set(name, { enabled: undefined, pausedUntilMs: 0 });
    edit(draft.get(name)!);
  });
  return withPolicy(catalog, { schedulers });
}

function withRules(catalog: Catalog, edits: readonly RuleEdit[]): Catalog | string {
  const rules = editRules(catalog.policy.rules, edits);
  if (typeof rules === "string") return rules;
  const next = withPolicy(catalog, { rules });
  const edit = edits.findLast((one) => one.type === "set_rule" && isDefaultRule(one.rule));
  if (edit?.type !== "set_rule") return next;
  return withSettings(next, {
    "max-replicas": edit.rule.count,
    "location-labels": edit.rule.locationLabels,
    "isolation-level": edit.rule.isolationLevel,
  });
}

function withLabelRules(catalog: Catalog, rules: readonly LabelRule[]): Catalog | string {
  const labels = labelRulesOf(rules, catalog.policy.labels);
  return typeof labels === "string" ? labels : withPolicy(catalog, { labels });
}
