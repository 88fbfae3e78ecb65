/**
 * Snapshots and log compaction (section 7). A follower installs a snapshot if the leader has
 * compacted the entries that it needs. Each peer compacts entries that its state machine holds
 * durably.
 */
import type { LogIndex, PeerId } from "../base/ids.ts";
import type { Turn } from "./turn.ts";
import type { Entry, SnapshotMessage, SnapshotMetadata, SnapshotRequest } from "./types.ts";
import { assert } from "../base/assert.ts";
import { maxIndex, minIndex, nextIndex } from "../base/ids.ts";
import { commitTo } from "./applying.ts";
import { compacted } from "./configuration.ts";
import { conflictsWithCommitted } from "./contradiction.ts";
import { accept } from "./following.ts";
import * as logs from "./log.ts";
import * as progress from "./progress.ts";
import { becomeFollower, heardLeader, NOBODY } from "./roles.ts";
import { handOff } from "./transfer.ts";
import { editPeer, placeOf, reject } from "./turn.ts";
import { beginWrite, currentHardState, markUnwrittenAfter } from "./writing.ts";

/** The leader's snapshot has arrived in full. Installs it, unless the log already covers it. */
export function onSnapshot(turn: Turn, from: PeerId, m: SnapshotMessage): void {
  const { draft } = turn;
  heardLeader(turn, from, draft.heardTerm === draft.term ? draft.heardSentAt : progress.NEVER_MS);
  const { metadata } = m;
  const { index, term } = metadata;
  // One restore at a time. The leader sends another snapshot later if it is still needed.
  if (draft.restoring !== undefined) return reject(turn, from, m, "restoring");
  if (draft.dataLost && index >= draft.applied) {
    install(turn, metadata);
    accept(turn, from, index, progress.NEVER_MS);
    return;
  }
  if (index <= draft.commit) {
    reject(turn, from, m, "stale_snapshot");
    accept(turn, from, draft.commit, progress.NEVER_MS);
    return;
  }
  if (logs.termAt(draft.log, index) === term) {
    // The log has the snapshot's last entry, and so all earlier ones (Log Matching).
    commitTo(turn, index);
    accept(turn, from, index, progress.NEVER_MS);
    return;
  }
  install(turn, metadata);
  accept(turn, from, index, progress.NEVER_MS);
}

/** Installs a snapshot that no leader has offered. Any sender will do: its state is committed. */
export function onSnapshotReceived(turn: Turn, metadata: SnapshotMetadata): void {
  const { draft } = turn;
  const { index, term } = metadata;
  const isNews = index > draft.commit && logs.termAt(draft.log, index) !== term;
  const isOfUse = draft.dataLost ? index >= draft.applied : isNews;
  if (!isOfUse || draft.restoring !== undefined) return;
  if (conflictsWithCommitted(draft, metadata)) return;
  // A peer without data leads only because no other voter had the data.
  if (draft.role === "leader") becomeFollower(turn, draft.term, NOBODY);
  install(turn, metadata);
}

/**
 * A peer that has lost its data may have acknowledged entries after the snapshot. They are kept,
 * and rewritten together with it.
 */
function install(turn: Turn, metadata: SnapshotMetadata): void {
  const { draft, effects } = turn;
  const { index, term, configuration } = metadata;
  const agrees = logs.termAt(draft.log, index) === term;
  assert(agrees || index > draft.commit, "a snapshot holds every committed entry up to its own");
  draft.log = agrees ? logs.compactTo(draft.log, index) : logs.emptyLog(index, term);
  const later = agrees ? draft.history.filter((placed) => placed.index > index) : [];
  draft.history = [{ index, configuration }, ...later];
  draft.commit = maxIndex(draft.commit, index);
  draft.dataLost = false;
  markUnwrittenAfter(turn, draft.applied);
  const hardState = currentHardState(turn);
  const { last } = draft.log;
  const ticket = beginWrite(turn, last, hardState);
  draft.restoring = { ticket, index };
  draft.handedOut = index;
  const entries = last > index ? logs.slice(draft.log, nextIndex(index), last) : NO_ENTRIES;
  effects.push({ type: "restore", ticket, hardState, metadata, entries });
}

const NO_ENTRIES: readonly Entry[] = [];

/**
 * The driver has lost the state machine's data, possibly while installing a snapshot. The log is
 * intact, so votes and acknowledgments remain valid.
 */
export function onRequestSnapshot(turn: Turn): void {
  const { draft } = turn;
  if (draft.dataLost) return;
  draft.dataLost = true;
  // The snapshots that this leader was sending are lost too.
  for (const { peer } of draft.peers) onSnapshotSent(turn, peer, draft.log.base, false);
  if (draft.role === "leader") handOff(turn);
}

/**
 * A leader's driver has forgotten its proposals, which are still in the log. In a new term it
 * serves only after it has applied them.
 */
export function onDataRecovered(turn: Turn): void {
  const { draft } = turn;
  assert(draft.dataLost && draft.restoring === undefined, "only lost data is recovered");
  draft.dataLost = false;
  draft.handedOut = draft.applied;
  if (draft.role === "leader") becomeFollower(turn, draft.term, NOBODY);
}

/** A follower has lost its data. Replication to it continues; it only stops applying. */
export function onSnapshotRequest(turn: Turn, from: PeerId, m: SnapshotRequest): void {
  const { draft, now } = turn;
  const at = placeOf(turn, from);
  if (draft.role !== "leader") return reject(turn, from, m, "not_leader");
  if (at < 0) return reject(turn, from, m, "not_member");
  const peer = editPeer(turn, at);
  peer.heardMs = now;
  peer.dataLostMs = now;
  turn.effects.push({ type: "send_snapshot", to: from, atLeast: m.index });
}

/** Replication to a follower pauses until it has a snapshot at or above `atLeast`. */
export function onSnapshotNeeded(turn: Turn, to: PeerId, atLeast: LogIndex): void {
  const { draft } = turn;
  const at = placeOf(turn, to);
  if (draft.role !== "leader" || at < 0) return;
  const { state, matched } = draft.peers[at]!;
  if (state === "snapshot" || matched >= atLeast) return;
  progress.becomeSnapshot(editPeer(turn, at), atLeast);
  turn.effects.push({ type: "send_snapshot", to, atLeast });
}

/** Sending a snapshot has ended. The leader probes to learn what the peer now has. */
export function onSnapshotSent(turn: Turn, from: PeerId, index: LogIndex, ok: boolean): void {
  const { draft } = turn;
  const at = placeOf(turn, from);
  if (draft.role !== "leader" || at < 0 || draft.peers[at]!.state !== "snapshot") return;
  const peer = editPeer(turn, at);
  // A leader without data cannot send a snapshot, whose response would reveal that the peer has
  // caught up through a split or an earlier leader. It probes with its first entry instead.
  const assumed = draft.dataLost ? draft.log.base : peer.matched;
  progress.becomeProbe(peer, nextIndex(ok ? index : assumed));
  // Wait for the next heartbeat response: the peer has then installed it, or can take another.
  peer.waiting = true;
}

/** Compacts the log up to `index`. */
export function onCompact(turn: Turn, index: LogIndex): void {
  const { draft } = turn;
  // Keep entries that are not yet applied or not yet durable.
  const to = minIndex(index, minIndex(draft.applied, draft.durable));
  if (to <= draft.log.base || draft.restoring !== undefined) return;
  draft.log = logs.compactTo(draft.log, to);
  draft.history = compacted(draft.history, to);
}
