/**
 * The list of stores in the catalog: who may join, what a store may change of itself, the version
 * of the whole.
 */
import { assert } from "../../base/assert.ts";
import { produce } from "../../base/immer.ts";
import { NodeState, StoreState } from "../../protocol/gen/metapb.ts";
import type { Store } from "../../protocol/gen/metapb.ts";
import type { Refusal } from "./command.ts";
import { compareVersions, formatVersion, isCompatible, parseVersion } from "./version.ts";
import type { Version } from "./version.ts";
import { type FeatureLevel, levelOfTag } from "../../base/features.ts";
import { V1_WITH_TTL, V1_WITHOUT_TTL } from "../../base/keyspace.ts";
import { APIVersion } from "../../protocol/gen/kvrpcpb.ts";

/** `stores` are in ascending order of id. */
export function storeById(stores: readonly Store[], id: number): Store | undefined {
  let low = 0;
  let high = stores.length;
  while (low < high) {
    const middle = (low + high) >>> 1;
    if (stores[middle]!.id < id) low = middle + 1;
    else high = middle;
  }
  return stores[low]?.id === id ? stores[low] : undefined;
}

/**
 * `stores`, in ascending order of id, once `store` has described itself anew. Its state is not its
 * own to set, nor whether it is destroyed.
 */
export function withStore(stores: readonly Store[], store: Store): readonly Store[] {
  const known = storeById(stores, store.id);
  const state = known?.state ?? StoreState.Up;
  const physicallyDestroyed = known?.physicallyDestroyed ?? false;
  const hasExpiry = store.hasExpiry || known?.hasExpiry === true;
  // A report of expiry may be older than the recorded mark.
  const floor = store.hasExpiry ? (known?.directoryMark ?? 0) : 0;
  const others = stores.filter(({ id }) => id !== store.id);
  const described = {
    ...store,
    directoryMark: Math.max(store.directoryMark, floor),
    hasExpiry,
    state,
    nodeState: nodeStateOf(state),
    physicallyDestroyed,
  };
  return [...others, described].sort((a, b) => a.id - b.id);
}

/** `stores` with one of them in another state. */
export function withStoreState(
  stores: readonly Store[],
  id: number,
  state: StoreState,
  destroyed: boolean,
): readonly Store[] {
  const before = storeById(stores, id);
  assert(before !== undefined, "only a store that is known changes its state");
  const after = produce(before, (store) => {
    store.state = state;
    store.nodeState = nodeStateOf(state);
    store.physicallyDestroyed ||= destroyed;
  });
  return after === before ? stores : stores.with(stores.indexOf(before), after);
}

/** Why `store` may not be put beside `stores`, or undefined where it may. */
export function checkNewStore(
  stores: readonly Store[],
  clusterVersion: string,
  store: Store,
): { readonly reason: Refusal; readonly message: string } | undefined {
  const known = storeById(stores, store.id);
  if (known?.state === StoreState.Tombstone) {
    return { reason: "store_tombstone", message: `store is tombstone: id ${store.id}` };
  }
  const invalid = checkStore(store);
  if (invalid !== undefined) return { reason: "unknown", message: invalid };
  if (stores.length > 0 && isApiV2([store]) !== isApiV2(stores)) {
    const [own, cluster] = isApiV2(stores) ? [1, 2] : [2, 1];
    return {
      reason: "incompatible_version",
      message: `API version mismatch: the store has storage.api-version = ${own}, the cluster has ${cluster}; change the setting and use an empty data directory`,
    };
  }
  for (const other of stores) {
    const isGone = other.state === StoreState.Tombstone || other.physicallyDestroyed;
    if (other.id !== store.id && !isGone && other.address === store.address) {
      return {
        reason: "unknown",
        message: `duplicated store address: id ${store.id} at ${store.address}, already registered by id ${other.id}; if that store's data is lost, remove it with rutile ctl store remove ${other.id} --lost`,
      };
    }
  }
  if (!isCompatible(versionOf(clusterVersion), versionOf(store.version))) {
    return {
      reason: "incompatible_version",
      message: `version should compatible with version ${clusterVersion}, got ${store.version}`,
    };
  }
  return undefined;
}

/** Refuses a store that could not read what a cluster at `level` writes. */
export function checkLevel(
  level: FeatureLevel,
  store: Store,
): { readonly reason: Refusal; readonly message: string } | undefined {
  const supported = levelOfTag(store.gitHash);
  if (supported >= level) return undefined;
  const message = `the cluster is at feature level ${level} and this store supports only level ${supported}: upgrade the store`;
  return { reason: "incompatible_version", message };
}

/**
 * Refuses a new store that would read the cluster's raw values in the other format. A store cannot
 * change the setting later. Only the leader checks this, because earlier releases apply without it.
 */
export function checkTtl(stores: readonly Store[], store: Store): string | undefined {
  if (storeById(stores, store.id) !== undefined) return undefined;
  const has = (version: number): boolean => stores.some(({ apiVersion }) => apiVersion === version);
  const hasTtl = store.apiVersion === V1_WITH_TTL;
  if (!hasTtl && store.apiVersion !== V1_WITHOUT_TTL) return undefined;
  if (has(store.apiVersion) || !has(hasTtl ? V1_WITHOUT_TTL : V1_WITH_TTL)) return undefined;
  return `the store has storage.enable-ttl = ${hasTtl}, the cluster has ${!hasTtl}; change the setting and use an empty data directory`;
}

/** What is wrong with `store` by itself. */
export function checkStore(store: Store): string | undefined {
  if (store.id === 0) return "invalid store: the id is zero";
  if (store.address === "") return `invalid store ${store.id}: it has no address`;
  if (parseVersion(store.version) === undefined) {
    return `invalid store ${store.id}: version ${JSON.stringify(store.version)} is no semantic version`;
  }
  return undefined;
}

/** The lowest version of `stores`, but never one below `current`. */
export function clusterVersionAfter(current: string, stores: readonly Store[]): string {
  let lowest: Version | undefined;
  for (const store of stores) {
    if (store.state === StoreState.Tombstone) continue;
    const version = versionOf(store.version);
    if (lowest === undefined || compareVersions(version, lowest) < 0) lowest = version;
  }
  if (lowest === undefined || compareVersions(lowest, versionOf(current)) <= 0) return current;
  return formatVersion(lowest);
}

function nodeStateOf(state: StoreState): NodeState {
  if (state === StoreState.Tombstone) return NodeState.Removed;
  return state === StoreState.Offline ? NodeState.Removing : NodeState.Serving;
}

function versionOf(text: string): Version {
  const version = parseVersion(text);
  assert(version !== undefined, "versions are checked before they are stored");
  return version;
}

/** The first store decides the API version of a cluster, and the others must match it. */
export const isApiV2 = (stores: readonly Store[]): boolean =>
  stores.some(({ apiVersion }) => apiVersion === APIVersion.V2);
