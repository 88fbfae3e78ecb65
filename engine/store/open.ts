/**
 * Opens a store: the tables give the flushed state, the log gives each Raft group its later
 * entries, and the committed ones are applied again.
 */
import { assert } from "../base/assert.ts";
import { idKey } from "../base/big-endian.ts";
import { type LogIndex, type PeerId, type RegionId, Ticket, type Term } from "../base/ids.ts";
import type { Now } from "../base/time.ts";
import * as tree from "../base/tree.ts";
import { createWire } from "../base/wire.ts";
import { Peer, type Region } from "../protocol/gen/metapb.ts";
import { promisesAtStart } from "../raft/promise.ts";
import { restore } from "../raft/start.ts";
import type { Configuration, HardState } from "../raft/types.ts";
import { readMembers } from "../region/members.ts";
import { configurationOf, isInitialized, peerById, peerIdOf } from "../region/descriptor.ts";
import { applyDeferred, decodeSwap } from "../region/deferred-swaps.ts";
import { EVERYWHERE } from "../base/range.ts";
import { clearRange } from "../region/destroy.ts";
import { drive } from "../region/drive.ts";
import { decodeMeta } from "../region/meta.ts";
import { raftConfig } from "../region/raft-config.ts";
import {
  rememberPeers,
  newReplica,
  regionId,
  type Replica,
  withReplica,
} from "../region/replica.ts";
import { noReplicas, type Replicas } from "../region/registry.ts";
import { ingestSnapshot, stayBehind } from "../region/restore-snapshot.ts";
import { decodeHead } from "../region/snapshot/head.ts";
import type { ApplyState } from "../storage/lsm/types.ts";
import { open as openStorage } from "../storage/open.ts";
import type { TableCache } from "../storage/table/cache.ts";
import { noWaiters } from "../storage/table/waiters.ts";
import type { OpenResult, RecoveredGroup, Restored } from "../storage/types.ts";
import { clearUnowned } from "./recovery/create.ts";
import { recoverQuarantine } from "./disk/recovered-damage.ts";
import { initialGcState } from "./gc/state.ts";
import { noSizes } from "./split/state.ts";
import type { StoreState } from "./state.ts";
import type { StoreEffect, StoreConfig } from "./types.ts";
import { closeTurn, openTurn } from "./working-copy.ts";
import type { StoreTurn } from "./turn.ts";
import { type MergeState, type Merging, mergingFrom } from "../region/merge-state.ts";
import { initialSpaceState } from "./space/state.ts";
import { NO_EMPTY_RANGES } from "../mvcc/read/empty-ranges.ts";
import { EMPTY_POOL } from "./reads/state.ts";
import { NO_BULK_LIMIT } from "../region/bulk-limit.ts";
import { NO_DELAYS } from "../raft/delays.ts";
import { recoverPromises } from "./leases/promises.ts";
import { initialLeases } from "./leases/state.ts";
import { queueRecovered } from "./leases/wake-queue.ts";
import { noLoad } from "./load/state.ts";
import { NO_IMPORTS } from "./import/state.ts";
import { NO_KEYSPACE_SAFE_POINTS } from "../base/keyspace.ts";
import { NO_PROBLEMS } from "../base/problems.ts";
import { recoverMark } from "./pd/directory-marks.ts";
import { initialFlow } from "./flow/state.ts";
import { initialPd } from "./pd/state.ts";
import { noTimestamps } from "./timestamps/state.ts";
import { recoverCommitTimes } from "./timestamps/stored-commits.ts";
import { storeMemtable } from "./disk/io.ts";
import { newResolver } from "./resolved-ts/state.ts";
import { noLocks } from "./locks/state.ts";
import { emptyScheduler } from "./scheduler/state.ts";
import { noDeadlocks } from "./deadlock/state.ts";
import { NO_FEEDS } from "./feed/state.ts";
import type { AppliedWrites } from "../region/applied-writes.ts";
import { withUnfrozen } from "../region/worklists.ts";
import { initialVerifier } from "./verification/pass.ts";
import { REREAD_MS } from "./disk/damage.ts";

export type OpenStore =
  | { readonly ok: true; readonly state: StoreState; readonly effects: readonly StoreEffect[] }
  | Extract<OpenResult<never>, { readonly ok: false }>;

/**
 * Opens the store in the directory that `tables` reads. Perform the effects before anything else.
 */
export function open(tables: TableCache, config: StoreConfig, now: Now): OpenStore {
  const wire = createWire(Number.POSITIVE_INFINITY, tables.disk.crc32, tables.disk.logBuffer);
  const opened = openStorage(tables.disk, config.storage, wire);
  if (!opened.ok) return opened;
  const { recovered } = opened;
  const fresh: StoreState = {
    config,
    wire,
    identity: recovered.identity,
    storage: opened.state,
    replicas: noReplicas(),
    disk: {
      opened: opened.effects.some(({ type }) => type === "opened"),
      failure: undefined,
      events: [],
      unsynced: [],
      fileWrites: [],
      loggedBytes: 0,
      freeBytes: tables.disk.free(),
      retryAt: 0,
      warnedAt: Number.NEGATIVE_INFINITY,
      idle: { loggedBytes: 0, since: now.monotonicMs, notified: false },
      rereadAt: opened.state.tree.unreadable.length > 0 ? now.monotonicMs : Infinity,
      toReread: [],
      rereadMs: REREAD_MS,
      rereadSince: undefined,
    },
    flow: initialFlow(now.monotonicMs),
    pd: initialPd(now),
    timestamps: noTimestamps(),
    resolver: newResolver(),
    locks: noLocks(),
    scheduler: emptyScheduler(),
    deadlock: noDeadlocks(),
    safePoint: undefined,
    keyspaceSafePoints: NO_KEYSPACE_SAFE_POINTS,
    space: initialSpaceState(now.monotonicMs),
    gc: initialGcState(),
    sizes: noSizes(),
    load: noLoad(),
    bulk: NO_BULK_LIMIT,
    leases: initialLeases(),
    promises: promisesAtStart(config.region.raft.electionMs),
    delays: NO_DELAYS,
    waiters: noWaiters(),
    readPool: EMPTY_POOL,
    emptyRanges: NO_EMPTY_RANGES,
    deferredSwaps: opened.state.tree.deferred.map((bytes) => decodeSwap(bytes, wire)),
    imports: NO_IMPORTS,
    feeds: NO_FEEDS,
    verifier: initialVerifier(opened.state.tree, config, now),
    drain: undefined,
    recovery: undefined,
    problems: NO_PROBLEMS,
    rejections: {},
    nextTicket: Ticket(1),
  };
  const repairs = opened.effects.filter(
    (effect) => effect.type === "write" || effect.type === "log",
  );
  const known = readApplyStates(fresh, recovered.applyStates);
  const turn = openTurn({ ...fresh, replicas: known.replicas }, now, tables, true);
  applyDeferred(turn, EVERYWHERE);
  const begun = recoverGroups(turn, known.regions, recovered.groups);
  for (const [id, { region }] of known.regions) {
    // Unsafe recovery has given parts of this replica to new regions since the last flush.
    if (turn.replicas.tombstone(id as RegionId)?.mergedInto === id) clearUnowned(turn, region);
  }
  recoverMark(turn);
  storeMemtable(turn);
  recoverCommitTimes(turn);
  recoverPromises(turn);
  recoverQuarantine(turn, begun, known.regions, recovered);
  queueRecovered(turn);
  const { state, effects } = closeTurn(turn);
  return { ok: true, state, effects: [...repairs, ...effects] };
}

/** A replica as of the last flush. */
interface Known {
  readonly region: Region;
  readonly peer: number;
  readonly merge: MergeState | undefined;
  readonly appliedWrites: AppliedWrites | undefined;
  readonly applied: LogIndex;
  readonly appliedTerm: Term;
}

function readApplyStates(
  { wire }: StoreState,
  applyStates: readonly ApplyState[],
): { readonly replicas: Replicas; readonly regions: ReadonlyMap<number, Known> } {
  const regions = new Map<number, Known>();
  const none = noReplicas();
  let { tombstones, worklists } = none;
  for (const { region: id, applied, appliedTerm, meta } of applyStates) {
    // Recovery may bring back neither a replica nor a tombstone.
    worklists = withUnfrozen(worklists, id);
    const decoded = decodeMeta(meta, wire);
    if (decoded.type === "tombstone") {
      tombstones = tree.set(tombstones, idKey(id), decoded.tombstone);
    } else {
      regions.set(id, {
        region: decoded.region,
        peer: decoded.peer,
        merge: decoded.merge,
        appliedWrites: decoded.appliedWrites,
        applied,
        appliedTerm,
      });
    }
  }
  return { replicas: { ...none, tombstones, worklists }, regions };
}

/** Descriptors before log replay: as of the last flush, or of their split. */
type Begun = Map<RegionId, Region>;

/**
 * Recovers the Raft groups. Those without a snapshot replay first, because a snapshot is newer than
 * everything that it overlaps.
 */
function recoverGroups(
  turn: StoreTurn,
  known: ReadonlyMap<number, Known>,
  groups: readonly RecoveredGroup[],
): Begun {
  const begun: Begun = new Map();
  for (const group of groups) {
    if (group.restored === undefined) recoverKnown(turn, group, known.get(group.region));
  }
  applyCommitted(turn, begun);
  // A region's flushed range may overlap other regions with earlier snapshots, so clear all
  // replaced ranges before loading any.
  for (const { region, restored } of groups) {
    if (restored !== undefined) forgetKnown(turn, region, known.get(region));
  }
  for (const group of groups) {
    if (group.restored === undefined) continue;
    recoverSnapshot(turn, group, group.restored);
    applyCommitted(turn, begun);
  }
  return begun;
}

/**
 * Applies the committed entries of all replicas, including those that replayed splits create. No
 * timer is due yet.
 */
function applyCommitted(turn: StoreTurn, begun: Begun): void {
  const done = new Set<RegionId>();
  for (;;) {
    const left = turn.replicas.all().filter((replica) => !done.has(regionId(replica)));
    if (left.length === 0) return;
    for (const replica of left) {
      const id = regionId(replica);
      done.add(id);
      begun.getOrInsert(id, replica.region);
      drive(turn, replica, { type: "tick" });
    }
  }
}

function recoverKnown(turn: StoreTurn, group: RecoveredGroup, known: Known | undefined): void {
  if (group.tombstone !== undefined) {
    const decoded = decodeMeta(group.tombstone, turn.wire);
    if (decoded.type === "tombstone") turn.replicas.bury(decoded.tombstone);
    // The data of a merged source stays for its target, which applies the commit again.
    const isMerged = turn.replicas.tombstone(group.region)?.mergedInto !== undefined;
    if (known !== undefined && !isMerged)
      clearRange(turn, known.region.startKey, known.region.endKey);
    // Votes that a later peer of the region has given before it had any data.
    if (group.hardState.term > 0) turn.replicas.sleep(group);
    return;
  }
  if (known === undefined) {
    turn.replicas.sleep(group);
    return;
  }
  const peer = peerById(known.region, known.peer as ReturnType<typeof peerIdOf>);
  turn.replicas.put(
    revive(turn, group, {
      region: known.region,
      peer: peer ?? Peer.make({ id: known.peer, storeId: turn.store }),
      applied: known.applied,
      appliedTerm: known.appliedTerm,
      appliedWrites: known.appliedWrites,
      configuration: configurationOf(known.region),
      merge: mergingFrom(known.merge, 0 as LogIndex, turn.now.monotonicMs),
    }),
  );
}

/** Clears the flushed data of a region that a snapshot has replaced. */
function forgetKnown(turn: StoreTurn, region: RegionId, known: Known | undefined): void {
  if (known === undefined || turn.replicas.get(region) !== undefined) return;
  if (isInitialized(known.region)) clearRange(turn, known.region.startKey, known.region.endKey);
}

/** Ingests the snapshot's tables above everything replayed so far. */
function recoverSnapshot(
  turn: StoreTurn,
  group: RecoveredGroup,
  { metadata, chunks, tables }: Restored,
): void {
  const head = decodeHead(chunks[0] as Uint8Array, turn.wire);
  assert(head !== undefined, "a snapshot begins with its head");
  const { region } = head;
  const peer = region.peers.find(({ storeId }) => storeId === turn.store);
  const replica = revive(turn, group, {
    region,
    peer: peer ?? Peer.make({ storeId: turn.store }),
    applied: metadata.index,
    appliedTerm: metadata.term,
    appliedWrites: head.appliedWrites,
    configuration: metadata.configuration,
    merge: mergingFrom(head.merge, metadata.index, turn.now.monotonicMs),
  });
  // A replayed split may have created the replica again, at the snapshot's index.
  const replaced = turn.replicas.get(group.region);
  if (replaced !== undefined) stayBehind(turn, replaced, metadata);
  // The first region of a cluster begins without tables.
  if (tables.length > 0) ingestSnapshot(turn, replica, tables);
  turn.replicas.put(replica);
}

function revive(
  turn: StoreTurn,
  group: RecoveredGroup,
  at: {
    readonly region: Region;
    readonly peer: Peer;
    readonly applied: LogIndex;
    readonly appliedTerm: Term;
    readonly configuration: Configuration;
    readonly merge: Merging | undefined;
    readonly appliedWrites: AppliedWrites | undefined;
  },
): Replica {
  const config = raftConfig(turn, group.region, peerIdOf(at.peer));
  const { truncated, entries } = group;
  const hardState = sinceBegin(group);
  const { applied, configuration } = at;
  const raft = restore(
    config,
    { hardState, truncated, entries, applied, configuration },
    turn.now.monotonicMs,
  );
  const replica = newReplica({ ...at, raft });
  return rememberPeers(withReplica(replica, { merge: at.merge }), peersInLog(turn, group, applied));
}

/** A region created by a split has the initial term even before its hard state is written. */
function sinceBegin({ hardState, truncated }: RecoveredGroup): HardState {
  if (hardState.term >= truncated.term) return hardState;
  return { term: truncated.term, vote: 0 as PeerId, commit: truncated.index };
}

/** Peers added by unapplied entries. Raft already counts them. */
function peersInLog(
  turn: StoreTurn,
  { entries }: RecoveredGroup,
  applied: LogIndex,
): readonly Peer[] {
  const peers: Peer[] = [];
  for (const entry of entries) {
    if (entry.type !== "configuration" || entry.index <= applied) continue;
    const members = readMembers(turn, entry);
    if (members.ok) peers.push(...members.value.named);
  }
  return peers;
}
