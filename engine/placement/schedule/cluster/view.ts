/**
 * The settings, rules and store states in force. The view is rebuilt when the catalog changes or a
 * store changes its state, so a region heartbeat costs nothing per store.
 */
import { idKey } from "../../../base/big-endian.ts";
import type { Key } from "../../../base/bytes.ts";
import * as idMap from "../../../base/id-map.ts";
import * as tree from "../../../base/tree.ts";
import type { Store } from "../../../protocol/gen/metapb.ts";
import type { Catalog } from "../../catalog/catalog.ts";
import { isApiV2 } from "../../catalog/stores.ts";
import type { PlacementConfig } from "../../config.ts";
import { keyspaceBoundaries } from "../../keyspaces/boundaries.ts";
import {
  type SchedulerName,
  storePolicy,
  type StorePolicy,
  temporarySettings,
} from "../../policy/policy.ts";
import { itemsAt, type RangeIndex } from "../../policy/range-index.ts";
import { DEFAULT_RULE, isDefaultRule, type Rule } from "../../policy/rules.ts";
import { DEFAULT_SETTINGS, type Settings } from "../../policy/settings.ts";
import { type StoreHealth, healthOf, type Reports } from "./health.ts";
import type { Location } from "./location.ts";
import { type Nodes, nodesOf } from "./nodes.ts";
import { log, type BaseContext, type Draft } from "../context.ts";

export interface StoreInfo {
  readonly id: number;
  /** `idKey(id)`. */
  readonly key: Key;
  readonly meta: Store;
  readonly health: StoreHealth;
  readonly policy: StorePolicy;
}

/** The stores that match a rule. */
export interface StorePool {
  /** The locations of all matching stores, whatever their state. */
  readonly locations: ReadonlyMap<number, Location>;
  /** The outermost location of those that keep their peers, if they have one, as a number. */
  readonly zones: ReadonlyMap<number, number>;
  /** Covers the whole cluster, and not only the matching stores. */
  readonly nodes: Nodes;
  /** The pool's stores that are up, in ascending order of id. */
  readonly up: readonly StoreInfo[];
  /** For any placement of the rule's peers, one of these is as far from them as any store is. */
  readonly representatives: readonly StoreInfo[];
}

export interface ClusterView {
  /** What the view was built from. */
  readonly source: Pick<Catalog, "stores" | "policy" | "maxPeerCount">;
  readonly keyspaceRevision: number;
  /** Empty with API version 1. */
  readonly keyspaceBoundaries: RangeIndex<never>;
  /** The monotonic time at which the silence of a store may next change its state. */
  readonly validUntilMs: number;
  readonly settings: Settings;
  readonly defaultRule: Rule;
  /** The stores, in ascending order of id. */
  readonly stores: ReadonlyMap<number, StoreInfo>;
  readonly nodes: Nodes;
  /** The mean capacity of the stores that have reported one. */
  readonly meanCapacity: number;
  /** A memo of `poolOf`: filled on demand from the fields above. */
  readonly pools: Map<string, StorePool>;
}

export interface ViewState {
  /** Read it with `viewOf`. */
  readonly view: ClusterView | undefined;
}

export interface ClusterContext extends BaseContext {
  readonly config: PlacementConfig;
  readonly catalog: Catalog;
  readonly leadership: Reports;
  readonly scheduling: Draft<ViewState>;
}

export type StateName = "Up" | "Disconnected" | "Down" | "Offline" | "Tombstone";
export const STATE_NAMES: Readonly<Record<StoreHealth, StateName>> = {
  up: "Up",
  disconnected: "Disconnected",
  down: "Down",
  offline: "Offline",
  gone: "Tombstone",
};

export function settingsOf({
  config,
  catalog,
}: {
  readonly config: PlacementConfig;
  readonly catalog: Catalog;
}): Settings {
  const settings: Settings = {
    ...DEFAULT_SETTINGS,
    "location-labels": config.locationLabels,
    "max-store-down-time": config.storeDownMs,
    ...config.schedule,
    ...catalog.policy.settings,
    ...temporarySettings(catalog.policy),
    "max-replicas": catalog.maxPeerCount > 0 ? catalog.maxPeerCount : config.maxReplicas,
  };
  // With API version 2 the boundaries of raw regions are encoded too.
  const isEncoded = settings["key-type"] === "raw" && isApiV2(catalog.stores);
  return isEncoded ? { ...settings, "key-type": "txn" } : settings;
}

export function viewOf(context: ClusterContext): ClusterView {
  const { catalog, now } = context;
  const old = context.scheduling.view;
  const isSameSource =
    old !== undefined &&
    old.source.stores === catalog.stores &&
    old.source.policy === catalog.policy &&
    old.source.maxPeerCount === catalog.maxPeerCount &&
    old.keyspaceRevision === catalog.keyspaces.revision;
  if (isSameSource && now.monotonicMs < old.validUntilMs) return old;
  const view = buildView(context, old);
  context.scheduling.view = view;
  return view;
}

/** Makes the next `viewOf` look at the stores' heartbeats again. */
export function invalidateView(context: ClusterContext): void {
  const { view } = context.scheduling;
  if (view === undefined) return;
  context.scheduling.view = { ...view, validUntilMs: Number.NEGATIVE_INFINITY };
}

function buildView(context: ClusterContext, old: ClusterView | undefined): ClusterView {
  const { catalog, config, leadership, now } = context;
  const { policy, maxPeerCount } = catalog;
  const settings = settingsOf(context);
  const stores = new Map<number, StoreInfo>();
  const capacities: number[] = [];
  let validUntilMs = Number.POSITIVE_INFINITY;
  let isUnchanged = old?.source.stores === catalog.stores && old.source.policy === policy;
  for (const meta of catalog.stores) {
    const { id } = meta;
    const key = idKey(id);
    const contact = idMap.get(leadership.lastContact, id);
    const contactMs = contact?.atMs ?? leadership.sinceMs;
    const downMs = settings["max-store-down-time"];
    const health = healthOf(
      leadership,
      meta,
      { storeDisconnectedMs: config.storeDisconnectedMs, storeDownMs: downMs },
      now.monotonicMs,
    );
    if (health === "up")
      validUntilMs = Math.min(validUntilMs, contactMs + config.storeDisconnectedMs);
    if (health === "up" || health === "disconnected")
      validUntilMs = Math.min(validUntilMs, contactMs + downMs);
    if (contact !== undefined && contact.stats.capacity > 0)
      capacities.push(contact.stats.capacity);
    stores.set(id, { id, key, meta, health, policy: storePolicy(policy, id) });
    const before = old?.stores.get(id)?.health ?? health;
    if (before === health) continue;
    isUnchanged = false;
    log(
      context,
      health === "down" || health === "disconnected" ? "warn" : "info",
      "store state changed",
      {
        store: id,
        address: meta.address,
        from: STATE_NAMES[before],
        to: STATE_NAMES[health],
      },
    );
  }
  const stored = settings["enable-placement-rules"]
    ? policy.rules.rules.find(isDefaultRule)
    : undefined;
  return {
    source: { stores: catalog.stores, policy, maxPeerCount },
    keyspaceRevision: catalog.keyspaces.revision,
    keyspaceBoundaries: boundariesOf(catalog, old),
    validUntilMs,
    settings,
    defaultRule: withReplication(stored ?? DEFAULT_RULE, settings),
    stores,
    nodes: old?.source.stores === catalog.stores ? old.nodes : nodesOf(catalog.stores),
    meanCapacity:
      capacities.reduce((sum, bytes) => sum + bytes, 0) / Math.max(capacities.length, 1),
    pools: isUnchanged && old !== undefined ? old.pools : new Map<string, StorePool>(),
  };
}

function boundariesOf(
  { stores, keyspaces }: Catalog,
  old: ClusterView | undefined,
): RangeIndex<never> {
  if (!isApiV2(stores)) return tree.empty();
  const isCurrent = old?.keyspaceRevision === keyspaces.revision && old.keyspaceBoundaries.size > 0;
  return isCurrent ? old.keyspaceBoundaries : keyspaceBoundaries(keyspaces);
}

export const withReplication = (rule: Rule, settings: Settings): Rule => ({
  ...rule,
  role: rule.role === "leader" && settings["max-replicas"] > 1 ? "voter" : rule.role,
  count: settings["max-replicas"],
  locationLabels: settings["location-labels"],
  isolationLevel: settings["isolation-level"],
});

/** The rules in force at `key`. */
export function rulesAt({ settings, source, defaultRule }: ClusterView, key: Key): readonly Rule[] {
  if (!settings["enable-placement-rules"]) return [defaultRule];
  return itemsAt(source.policy.rules.index, key).map((rule) =>
    isDefaultRule(rule) ? defaultRule : rule,
  );
}

export function isSchedulerEnabled(
  { catalog, config }: ClusterContext,
  name: SchedulerName,
): boolean {
  if (name === "evict-leader-scheduler")
    return [...catalog.policy.stores.values()].some(({ evictLeader }) => evictLeader);
  return catalog.policy.schedulers.get(name)?.enabled ?? config.schedulers?.includes(name) ?? false;
}
