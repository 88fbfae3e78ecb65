/**
 * The replicated state of the placement driver: what the group agrees on and must never lose. Every
 * member holds the same catalog at the same index of the log. `apply` is deterministic; clocks and
 * random numbers come in as fields of commands.
 */
import { assert, unreachable } from "../../base/assert.ts";
import { StoreState } from "../../protocol/gen/metapb.ts";
import type { Region, Store } from "../../protocol/gen/metapb.ts";
import { applyRecovery } from "./recovery.ts";
import { NO_RECOVERY, type RecoveryRecord } from "./recovery-state.ts";
import type { MemberPeer } from "./peers.ts";
import { emptyRegistry, put, unreported } from "./registry.ts";
import type { Registry } from "./registry.ts";
import { removalMessage } from "./removed-stores.ts";
import { applySafePoint, NO_SAFE_POINTS } from "../safe-point.ts";
import type { SafePointCommand, SafePoints } from "../safe-point.ts";
import type { Command, Outcome, Refusal, SlowClock } from "./command.ts";
import {
  checkLevel,
  checkNewStore,
  clusterVersionAfter,
  storeById,
  withStore,
  withStoreState,
} from "./stores.ts";
import { BASE_LEVEL, type FeatureLevel } from "../../base/features.ts";
import { applyPolicy, withOnlineLabels } from "./policy.ts";
import { DEFAULT_POLICY, type Policy } from "../policy/policy.ts";
import { applyEtcd } from "../etcd/apply.ts";
import { etcdOf } from "../etcd/gc-keys.ts";
import type { EtcdStore } from "../etcd/store.ts";
import { applyKeyspace, initialKeyspaces, type Keyspaces } from "../keyspaces/keyspaces.ts";
import {
  globalBarrierProblem,
  oldestIn,
  safePointsOf,
  type Scope,
  withSafePoints,
} from "./keyspace-gc.ts";
import { applyChange, EMPTY_POLICY } from "../../access/policy.ts";
import type { AccessPolicy } from "../../protocol/gen/accesspb.ts";

export interface Catalog {
  /** Propose a new command only where `allows` says so for this level. */
  readonly level: FeatureLevel;
  /**
   * Between 1 and 2^53 - 1, so that it is exact as a number too. Undefined until the first leader
   * has drawn it.
   */
  readonly clusterId: bigint | undefined;
  /** All ids below this have been given to some leader, to hand out or to forget. */
  readonly nextId: number;
  /** Every timestamp ever granted has a physical component below this. */
  readonly windowEnd: number;
  /**
   * The window's length, and the clock's offset and doubt, describe the timestamp window to the
   * next leader (`StoredWindow` in `time-estimate.ts`).
   */
  readonly windowLengthMs: number;
  readonly clockOffsetMs: number;
  readonly clockDoubtMs: number;
  /** As the leader that saved it knew, from level 6. */
  readonly slowClock: SlowClock | undefined;
  readonly bootstrapped: boolean;
  /**
   * `metapb.Cluster.max_peer_count`: how many replicas a region should have. 0: the configured
   * default.
   */
  readonly maxPeerCount: number;
  /** The lowest version of the stores; never goes back. */
  readonly clusterVersion: string;
  /** In ascending order of id, tombstones included. */
  readonly stores: readonly Store[];
  /** The oldest first (`removed-stores.ts`). */
  readonly removedStores: readonly number[];
  /** What is durably known of the regions; the leader's own registry is at least as new. */
  readonly regions: Registry;
  readonly policy: Policy;
  /** Undefined until the first etcd command. Read it with `etcdOf`. */
  readonly etcd: EtcdStore | undefined;
  readonly safePoints: SafePoints;
  readonly keyspaces: Keyspaces;
  readonly access: AccessPolicy;
  readonly externalTimestamp: bigint;
  readonly recovery: RecoveryRecord;
  /**
   * The driver's own group, a peer for each member. Changed by entries of Raft, not by commands.
   */
  readonly peers: readonly MemberPeer[];
}

export interface Applied {
  readonly catalog: Catalog;
  readonly outcome: Outcome;
}

const DONE: Outcome = { type: "done" };

/** Ids start behind those that a fresh cluster's tools take for granted to be special. */
const FIRST_ID = 1;

export const emptyCatalog = (peers: readonly MemberPeer[]): Catalog => ({
  level: BASE_LEVEL,
  clusterId: undefined,
  nextId: FIRST_ID,
  windowEnd: 0,
  windowLengthMs: 0,
  clockOffsetMs: 0,
  clockDoubtMs: 0,
  slowClock: undefined,
  bootstrapped: false,
  maxPeerCount: 0,
  clusterVersion: "0.0.0",
  stores: [],
  removedStores: [],
  regions: emptyRegistry(),
  policy: DEFAULT_POLICY,
  etcd: undefined,
  safePoints: NO_SAFE_POINTS,
  keyspaces: initialKeyspaces(),
  access: EMPTY_POLICY,
  externalTimestamp: 0n,
  recovery: NO_RECOVERY,
  peers,
});

export function apply(catalog: Catalog, command: Command): Applied {
  const { catalog: next, outcome } = applied(catalog, command);
  return { catalog: next === catalog ? catalog : shaped(next), outcome };
}

export const withPeers = (catalog: Catalog, peers: readonly MemberPeer[]): Catalog =>
  shaped({ ...catalog, peers });

/**
 * The same catalog in the one shape of all (`docs/design/architecture.md#object-shapes`).
 */
const shaped = (catalog: Catalog): Catalog => ({
  level: catalog.level,
  clusterId: catalog.clusterId,
  nextId: catalog.nextId,
  windowEnd: catalog.windowEnd,
  windowLengthMs: catalog.windowLengthMs,
  clockOffsetMs: catalog.clockOffsetMs,
  clockDoubtMs: catalog.clockDoubtMs,
  slowClock: catalog.slowClock,
  bootstrapped: catalog.bootstrapped,
  maxPeerCount: catalog.maxPeerCount,
  clusterVersion: catalog.clusterVersion,
  stores: catalog.stores,
  removedStores: catalog.removedStores,
  regions: catalog.regions,
  policy: catalog.policy,
  etcd: catalog.etcd,
  safePoints: catalog.safePoints,
  keyspaces: catalog.keyspaces,
  access: catalog.access,
  externalTimestamp: catalog.externalTimestamp,
  recovery: catalog.recovery,
  peers: catalog.peers,
});

function applied(catalog: Catalog, command: Command): Applied {
  switch (command.type) {
    case "draw_cluster":
      assert(isClusterId(command.clusterId), "a cluster id is a safe integer above zero");
      return done({ ...catalog, clusterId: catalog.clusterId ?? command.clusterId });
    case "raise_level":
      return done({ ...catalog, level: Math.max(catalog.level, command.level) });
    case "reserve_ids":
      return reserveIds(catalog, command.count);
    case "save_window":
      assert(Number.isSafeInteger(command.end), "a window ends at a whole millisecond");
      return done({
        ...catalog,
        windowEnd: Math.max(catalog.windowEnd, command.end),
        windowLengthMs: command.known?.lengthMs ?? 0,
        clockOffsetMs: command.offsetMs ?? 0,
        clockDoubtMs: command.known?.doubtMs ?? 0,
        slowClock: command.known?.slowClock,
      });
    case "bootstrap":
      return bootstrap(catalog, command.store, command.region);
    case "put_store":
      return putStore(catalog, command.store);
    case "set_store_state":
      return setStoreState(catalog, command);
    case "record_regions":
      if (!catalog.bootstrapped) return done(catalog);
      return done({ ...catalog, regions: recordRegions(catalog.regions, command.regions) });
    case "change_policy": {
      const next = applyPolicy(catalog, command.changes);
      return typeof next === "string" ? refused(catalog, "invalid_value", next) : done(next);
    }
    case "etcd": {
      const { store, result } = applyEtcd(
        etcdOf(catalog),
        command.command,
        catalog.clusterId ?? 0n,
      );
      return { catalog: { ...catalog, etcd: store }, outcome: { type: "etcd", result } };
    }
    case "recovery": {
      const next = applyRecovery(catalog, command.command);
      if (typeof next === "string") return refused(catalog, "invalid_value", next);
      if (command.command.type === "raise") {
        const { windowEnd } = command.command.floor;
        return { catalog: next, outcome: { type: "raised", windowEnd } };
      }
      return {
        catalog: next,
        outcome: command.command.type === "rebuild" ? { type: "rebuilt" } : DONE,
      };
    }
    case "move_member": {
      const { peer: id, address } = command;
      const peers = catalog.peers.map((peer) => (peer.id === id ? { ...peer, address } : peer));
      return done({ ...catalog, peers });
    }
    case "set_max_peers":
      return done({ ...catalog, maxPeerCount: command.count });
    case "set_external_timestamp":
      return setExternalTimestamp(catalog, command.timestamp);
    case "safe_point":
      return safePoint(catalog, command.command, command.keyspace);
    case "keyspace": {
      const keyspaces = applyKeyspace(catalog.keyspaces, catalog.safePoints, command.command);
      return typeof keyspaces === "string"
        ? refused(catalog, "invalid_value", keyspaces)
        : done({ ...catalog, keyspaces });
    }
    case "access": {
      const access = applyChange(catalog.access, command.change);
      return typeof access === "string"
        ? refused(catalog, "invalid_value", access)
        : done({ ...catalog, access });
    }
    default:
      return unreachable(command);
  }
}

function reserveIds(catalog: Catalog, count: number): Applied {
  assert(count > 0, "a reservation is of at least one id");
  const nextId = catalog.nextId + count;
  assert(Number.isSafeInteger(nextId), "ids do not run out");
  return {
    catalog: { ...catalog, nextId },
    outcome: { type: "ids", first: catalog.nextId, count },
  };
}

function bootstrap(catalog: Catalog, store: Store, region: Region): Applied {
  if (catalog.bootstrapped) {
    return refused(catalog, "already_bootstrapped", "cluster is already bootstrapped");
  }
  const problem = checkLevel(catalog.level, store);
  if (problem !== undefined) return { catalog, outcome: { type: "refused", ...problem } };
  const regions = put(catalog.regions, unreported(region));
  assert(regions !== undefined, "the first region meets no other");
  const stores = [store];
  return done({
    ...catalog,
    bootstrapped: true,
    stores,
    clusterVersion: clusterVersionAfter(catalog.clusterVersion, stores),
    regions,
  });
}

function putStore(catalog: Catalog, store: Store): Applied {
  if (!catalog.bootstrapped) {
    return refused(catalog, "not_bootstrapped", "cluster is not bootstrapped");
  }
  // The tombstone may have been removed since the leader's check.
  if (catalog.removedStores.includes(store.id))
    return refused(catalog, "store_tombstone", removalMessage(store.id));
  const problem =
    checkNewStore(catalog.stores, catalog.clusterVersion, store) ??
    checkLevel(catalog.level, store);
  if (problem !== undefined) return { catalog, outcome: { type: "refused", ...problem } };
  const stores = withStore(catalog.stores, withOnlineLabels(catalog.policy, store));
  return done({
    ...catalog,
    stores,
    clusterVersion: clusterVersionAfter(catalog.clusterVersion, stores),
  });
}

function setStoreState(
  catalog: Catalog,
  { store: id, state, destroyed }: Extract<Command, { readonly type: "set_store_state" }>,
): Applied {
  const store = storeById(catalog.stores, id);
  if (store === undefined) {
    return refused(catalog, "unknown", `invalid store ID ${id}, not found`);
  }
  if (store.state === StoreState.Tombstone && state !== StoreState.Tombstone) {
    return refused(catalog, "store_tombstone", `store ${id} is tombstone`);
  }
  // The store's removal may have been cancelled after the leader had found it empty.
  if (store.state === StoreState.Up && state === StoreState.Tombstone) {
    return refused(catalog, "unknown", `store ${id} is not being removed`);
  }
  if (store.physicallyDestroyed && state === StoreState.Up) {
    return refused(catalog, "unknown", `store ${id} has been physically destroyed`);
  }
  const stores = withStoreState(catalog.stores, id, state, destroyed);
  return done({
    ...catalog,
    stores,
    clusterVersion: clusterVersionAfter(catalog.clusterVersion, stores),
  });
}

function recordRegions(registry: Registry, regions: readonly Region[]): Registry {
  let next = registry;
  for (const region of regions) next = put(next, unreported(region)) ?? next;
  return next;
}

function setExternalTimestamp(catalog: Catalog, timestamp: bigint): Applied {
  if (timestamp <= catalog.externalTimestamp) {
    return refused(
      catalog,
      "invalid_value",
      "the external timestamp should be larger than current external timestamp",
    );
  }
  return done({ ...catalog, externalTimestamp: timestamp });
}

function safePoint(catalog: Catalog, command: SafePointCommand, scope: Scope): Applied {
  const problem = globalBarrierProblem(catalog, command);
  if (problem !== undefined) return refused(catalog, "unknown", problem);
  const result = applySafePoint(safePointsOf(catalog, scope), command, oldestIn(catalog, scope));
  if (!result.ok) return refused(catalog, "unknown", result.message);
  const { before, after, blocker, removed } = result;
  return {
    catalog: withSafePoints(catalog, scope, result.points),
    outcome: { type: "moved", before, after, blocker, removed },
  };
}

/** A cluster id drawn from `seed`. */
export function clusterIdFrom(seed: bigint): bigint {
  // The finalizer of splitmix64: seeds that differ in one bit give ids that differ in half of them.
  let z = BigInt.asUintN(64, seed + 0x9e3779b97f4a7c15n);
  z = BigInt.asUintN(64, (z ^ (z >> 30n)) * 0xbf58476d1ce4e5b9n);
  z = BigInt.asUintN(64, (z ^ (z >> 27n)) * 0x94d049bb133111ebn);
  return ((z ^ (z >> 31n)) >> 12n) + 1n;
}

const isClusterId = (id: bigint): boolean => id > 0n && id <= BigInt(Number.MAX_SAFE_INTEGER);

const done = (catalog: Catalog): Applied => ({ catalog, outcome: DONE });

const refused = (catalog: Catalog, reason: Refusal, message: string): Applied => ({
  catalog,
  outcome: { type: "refused", reason, message },
});
