/**
 * Splitting a region by keys. The region keeps the range after the last key (TiKV's
 * "right derive"); each new region gets the range before its key, and peers on the same stores.
 * Data does not move.
 */
import { assert } from "../base/assert.ts";
import { EMPTY_KEY, type Key } from "../base/bytes.ts";
import type { LogIndex, RegionId, Term } from "../base/ids.ts";
import { Peer, Region, RegionEpoch } from "../protocol/gen/metapb.ts";
import { isLeader } from "../raft/query.ts";
import { atLeast, begin, restore, start } from "../raft/start.ts";
import type { RaftState } from "../raft/state.ts";
import type { SplitEntry, SplitChild } from "./command.ts";
import {
  configurationOf,
  containsKey,
  epochOf,
  idOf,
  isInitialized,
  peerIdOf,
} from "./descriptor.ts";
import { clearRange } from "./destroy.ts";
import { recordedSplits } from "./pending-split.ts";
import type { Outcome } from "./propose.ts";
import { raftConfig } from "./raft-config.ts";
import { logCommit, stageRecord } from "./records.ts";
import { newReplica, type Replica, regionId, withReplica } from "./replica.ts";
import { noteProblem, type Turn } from "./turn.ts";
import { withoutIncoming } from "./snapshot/receive.ts";
import { inconsistency } from "../base/problems.ts";
import { gapsWithin, inheritGaps } from "./feed-gaps.ts";

/**
 * The log of a region that a split creates begins after this index (TiKV's initial log position).
 */
export const INITIAL_INDEX = 5 as LogIndex;
export const INITIAL_TERM = 5 as Term;

/** The keys at which `region` can be split: inside it, ascending, each once. */
export function splitKeys(region: Region, keys: readonly Key[]): readonly Key[] {
  const sorted = keys
    .filter((key) => key > region.startKey && containsKey(region, key))
    .sort((a, b) => (a < b ? -1 : a > b ? 1 : 0));
  return sorted.filter((key, i) => i === 0 || key !== sorted[i - 1]);
}

/** False if `entry` is for this epoch, and its keys do not ascend or its children lack peers. */
export function isValidSplit(parent: Region, { version, confVer, children }: SplitEntry): boolean {
  const epoch = epochOf(parent);
  if (version !== epoch.version || confVer !== epoch.confVer) return true;
  return children.every(
    ({ key, peers }, i) =>
      key > (children[i - 1]?.key ?? parent.startKey) &&
      containsKey(parent, key) &&
      peers.length === parent.peers.length,
  );
}

export function applySplit(
  turn: Turn,
  replica: Replica,
  entry: SplitEntry,
): { readonly replica: Replica; readonly outcome: Outcome } {
  const parent = replica.region;
  const epoch = epochOf(parent);
  if (entry.version !== epoch.version || entry.confVer !== epoch.confVer) {
    return { replica, outcome: { type: "void", currentRegions: [parent] } };
  }
  assert(replica.merge === undefined, "a region does not split during a merge");
  const newEpoch = RegionEpoch.make({
    confVer: epoch.confVer,
    version: epoch.version + entry.children.length,
  });
  const regions: Region[] = [];
  let startKey = parent.startKey;
  for (const child of entry.children) {
    assert(child.key > startKey || child.key === EMPTY_KEY, "a region is split at ascending keys");
    assert(containsKey(parent, child.key), "a region is split inside its range");
    regions.push(childOf(parent, child, startKey, newEpoch));
    startKey = child.key;
  }
  if (regions.some((region) => rejectsReusedId(turn, region))) {
    return { replica, outcome: { type: "void", currentRegions: [parent] } };
  }
  const feedGaps = gapsWithin(parent.feedGaps, { start: startKey, end: parent.endKey });
  const lastSplits = recordedSplits(replica);
  const derived = Region.make({ ...parent, startKey, regionEpoch: newEpoch, feedGaps, lastSplits });
  const changed = withReplica(replica, { region: derived, splitAt: replica.applied });
  // The parent first: its start key passes to a new region.
  turn.replicas.put(changed);
  // The new regions' logs rest on this entry, so it has to be known committed wherever they are.
  logCommit(turn, changed);
  for (const region of regions) {
    const grown = grow(turn, changed, region);
    if (grown !== undefined) turn.inheritSafeTs(grown, [replica]);
  }
  // The parent inherits last, because that replaces the safe ts of its old version, which the new
  // regions need.
  turn.inheritSafeTs(changed, [replica]);
  turn.events.push({ type: "epoch_changed", region: regionId(changed), cause: "split" });
  return { replica: changed, outcome: { type: "split", regions: [...regions, derived] } };
}

/**
 * True if PD has issued the id of `region` before. The split is void if all its stores have the
 * earlier region and so decide alike. Otherwise this store cannot follow the others, and stops.
 */
function rejectsReusedId(turn: Turn, region: Region): boolean {
  const id = idOf(region);
  const peer = region.peers.find(({ storeId }) => storeId === turn.store)?.id ?? 0;
  const existing = turn.replicas.get(id);
  const gone = turn.replicas.tombstone(id);
  const earlier = existing !== undefined && isInitialized(existing.region) ? existing : undefined;
  if (earlier === undefined) {
    if (gone?.mergedInto === undefined || gone.peer >= peer) return false;
  } else if (earlier.peer.id > peer && epochOf(earlier.region).confVer > epochOf(region).confVer) {
    // The same region has left this store and returned.
    return false;
  }
  const isEverywhere = region.peers.every(
    ({ storeId }) => earlier?.region.peers.some((other) => other.storeId === storeId) === true,
  );
  const remedy = isEverywhere
    ? "The split is skipped"
    : "Remove this store, and start it with an empty directory";
  const reason = `a split reuses region id ${id}, because PD ran on an older copy of its data. ${remedy}`;
  noteProblem(turn, inconsistency(`region ${id}`, reason));
  if (!isEverywhere) turn.effects.push({ type: "stop", reason });
  // A replay might meet the two regions in another order.
  turn.wantsFreeze = true;
  return true;
}

function childOf(parent: Region, child: SplitChild, startKey: Key, epoch: RegionEpoch): Region {
  assert(
    child.peers.length === parent.peers.length,
    "a new region has a peer for each of its parent's",
  );
  const gaps = gapsWithin(parent.feedGaps, { start: startKey, end: child.key });
  return Region.make({
    feedGaps: inheritGaps([], gaps, INITIAL_INDEX),
    collectedTs: parent.collectedTs,
    backupMarks: parent.backupMarks,
    id: child.region,
    startKey,
    endKey: child.key,
    regionEpoch: epoch,
    peers: parent.peers.map((peer, i) => Peer.make({ ...peer, id: child.peers[i] as number })),
  });
}

/** Makes this store's replica of a region split off from `parent`. */
function grow(turn: Turn, parent: Replica, region: Region): Replica | undefined {
  const id = idOf(region);
  const peer = region.peers.find((other) => other.storeId === turn.store);
  assert(peer !== undefined, "a new region has a peer where its parent has one");
  const gone = turn.replicas.tombstone(id);
  const existing = turn.replicas.get(id);
  const isReplaced = existing !== undefined && existing.peer.id > peer.id;
  if (isReplaced || (gone !== undefined && gone.peer >= peer.id)) {
    // The new region's replica was removed from this store before the split was applied here. Only
    // its data is left.
    clearRange(turn, region.startKey, region.endKey);
    return undefined;
  }
  if (existing !== undefined) withoutIncoming(turn, existing);
  const raft = raftOf(turn, region, peer);
  stageRecord(turn, { type: "begin", region: id, index: INITIAL_INDEX, term: INITIAL_TERM });
  const grown = newReplica({
    region,
    peer,
    raft,
    applied: INITIAL_INDEX,
    appliedTerm: INITIAL_TERM,
    appliedWrites: parent.appliedWrites,
    configuration: configurationOf(region),
  });
  turn.replicas.put(grown);
  turn.replicas.awake(id);
  turn.events.push({ type: "created", region: id, campaign: isLeader(parent.raft) });
  return grown;
}

/** The new region's group: what this store already keeps of it, or a fresh one. */
function raftOf(turn: Turn, region: Region, peer: Peer): RaftState {
  const config = raftConfig(turn, region.id as RegionId, peerIdOf(peer));
  const from = {
    index: INITIAL_INDEX,
    term: INITIAL_TERM,
    configuration: configurationOf(region),
  };
  const now = turn.now.monotonicMs;
  const asleep = turn.replicas.sleeping(idOf(region));
  if (asleep !== undefined) {
    const durable = {
      hardState: atLeast(asleep.hardState, from),
      truncated: asleep.truncated.index > 0 ? asleep.truncated : from,
      entries: asleep.entries,
      applied: INITIAL_INDEX,
      configuration: from.configuration,
    };
    return restore(config, durable, now);
  }
  // Messages of the new region may have been here before the split.
  const early = turn.replicas.get(idOf(region));
  return early === undefined ? start(config, from, now) : begin(config, early.raft, from, now);
}
