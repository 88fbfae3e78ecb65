/**
 * The leader's side of log replication (sections 5.3 and 5.4): sends entries and heartbeats,
 * handles the responses, and advances the commit index.
 */
import type { LogIndex, PeerId } from "../base/ids.ts";
import type { MutableProgress } from "./progress.ts";
import type { Turn } from "./turn.ts";
import type { AppendResponse, Entry, HeartbeatResponse } from "./types.ts";
import { assert } from "../base/assert.ts";
import { minIndex, nextIndex, plusIndex, previousIndex } from "../base/ids.ts";
import { commitAsLeader } from "./applying.ts";
import { inForce } from "./configuration.ts";
import { sendStamp } from "./lease.ts";
import * as logs from "./log.ts";
import * as progress from "./progress.ts";
import { leaseEnd } from "./promise.ts";
import { quorumValue } from "./quorum.ts";
import { sendTimeoutNow } from "./transfer.ts";
import { editPeer, placeOf, send, reject } from "./turn.ts";

/** Sends each peer as many entries as its flow control allows. */
export function flushPeers(turn: Turn): void {
  turn.flush = false;
  const count = turn.draft.peers.length;
  for (let at = 0; at < count; at++) flushPeer(turn, at);
}

function flushPeer(turn: Turn, at: number): void {
  const { draft } = turn;
  const { config } = draft;
  let peer = draft.peers[at]!;
  while (peer.next <= draft.log.last && !progress.isPaused(peer, config)) {
    if (!sendAppend(turn, at, config.maxAppendBytes)) return;
    peer = draft.peers[at]!;
  }
}

/**
 * Sends an empty append to each peer that has not been sent the commit index. The index normally
 * waits for the next entries or tick: separate messages and their responses would double the
 * messages of a single write, whose client does not wait for them.
 */
export function broadcastCommit(turn: Turn): void {
  const { draft } = turn;
  for (let at = 0; at < draft.peers.length; at++) {
    if (progress.lacksCommit(draft.peers[at]!, draft.commit)) sendAppend(turn, at, 0);
  }
}

/**
 * Sends the peer at position `at` its next entries, up to `maxBytes`. With 0 it sends an empty
 * append, which still checks that the logs match. Returns false if the peer needs a snapshot.
 */
function sendAppend(turn: Turn, at: number, maxBytes: number): boolean {
  const { draft, now } = turn;
  const peer = editPeer(turn, at);
  const previous = previousIndex(peer.next);
  const previousTerm = logs.termAt(draft.log, previous);
  if (previousTerm === undefined) {
    askForSnapshot(turn, peer);
    return false;
  }
  const entries =
    maxBytes === 0 ? NO_ENTRIES : logs.slice(draft.log, peer.next, draft.log.last, maxBytes);
  send(turn, peer.peer, {
    type: "append_request",
    term: draft.term,
    previousIndex: previous,
    previousTerm,
    entries,
    commit: draft.commit,
    sentAt: sendStamp(draft, now),
  });
  peer.commitSent = draft.commit;
  if (entries.length > 0) {
    let bytes = 0;
    for (const entry of entries) bytes += logs.entrySize(entry);
    progress.sent(peer, plusIndex(previous, entries.length), bytes);
  } else if (peer.state === "probe") {
    peer.waiting = true;
  }
  return true;
}

const NO_ENTRIES: readonly Entry[] = [];

/** The peer needs compacted entries. No snapshot is generated for an inactive peer. */
function askForSnapshot(turn: Turn, peer: MutableProgress): void {
  const { draft, now } = turn;
  if (now - peer.heardMs >= draft.config.electionMs) {
    peer.waiting = true;
    return;
  }
  const atLeast = draft.log.base;
  progress.becomeSnapshot(peer, atLeast);
  turn.effects.push({ type: "send_snapshot", to: peer.peer, atLeast });
}

/** Sends each peer a heartbeat, with the commit index capped at the peer's matched index. */
export function sendHeartbeats(turn: Turn): void {
  const { draft, now } = turn;
  draft.heartbeatAtMs = now + draft.config.heartbeatMs;
  const { term, commit, reads } = draft;
  const sentAt = sendStamp(draft, now);
  for (const { peer, matched } of draft.peers) {
    send(turn, peer, {
      type: "heartbeat_request",
      term,
      commit: minIndex(matched, commit),
      sentAt,
      round: reads.round,
    });
  }
}

export function onHeartbeatResponse(turn: Turn, from: PeerId, m: HeartbeatResponse): void {
  const { draft } = turn;
  const at = placeOf(turn, from);
  if (draft.role !== "leader") return reject(turn, from, m, "not_leader");
  if (at < 0) return reject(turn, from, m, "not_member");
  const peer = editPeer(turn, at);
  noteHeard(turn, peer, m);
  peer.round = Math.max(peer.round, m.round);
  peer.waiting = false;
  if (peer.state === "snapshot") return;
  // Unacknowledged appends may have been lost. If so, the peer rejects an empty append.
  const isUncertain = peer.state === "probe" || peer.matched < draft.log.last;
  const isStuck = peer.next > draft.log.last || progress.isPaused(peer, draft.config);
  if (isUncertain && isStuck) sendAppend(turn, at, 0);
  turn.flush = true;
}

export function onAppendResponse(turn: Turn, from: PeerId, m: AppendResponse): void {
  const { draft } = turn;
  const at = placeOf(turn, from);
  if (draft.role !== "leader") return reject(turn, from, m, "not_leader");
  if (at < 0) return reject(turn, from, m, "not_member");
  const peer = editPeer(turn, at);
  if (hasLostEntries(peer, m)) {
    const cause = "it has lost entries that it had acknowledged, and gets them again";
    turn.effects.push({ type: "contradiction", peer: from, cause });
    peer.matched = 0 as LogIndex;
    progress.becomeProbe(peer, nextIndex(m.index));
  }
  noteHeard(turn, peer, m);
  turn.flush = true;
  if (m.rejected) onRejected(turn, peer, m);
  else onAccepted(turn, peer, m.index);
}

/** True if `m` rejects an acknowledged index in a request sent after the acknowledgment came. */
function hasLostEntries(peer: MutableProgress, m: AppendResponse): boolean {
  if (!m.rejected || m.index === 0 || m.index > peer.matched) return false;
  // A probe is sent at the same instant as the previous response arrives.
  if (m.sentAt === peer.heardMs) return peer.state === "probe" && !peer.hasJustMatched;
  return m.sentAt > peer.heardMs;
}

function onAccepted(turn: Turn, peer: MutableProgress, index: LogIndex): void {
  const { draft } = turn;
  assert(index <= draft.log.last, "a member confirms only what its leader has sent");
  if (index > peer.matched) peer.hasJustMatched = true;
  if (progress.acknowledged(peer, index)) turn.recount = true;
  const canStream =
    peer.state === "snapshot"
      ? peer.matched >= Math.max(draft.log.base, peer.pendingSnapshot)
      : index >= peer.matched;
  if (peer.state !== "replicate" && canStream) progress.becomeReplicate(peer);
  if (draft.transfer?.to === peer.peer && peer.matched === draft.log.last) sendTimeoutNow(turn);
}

/** Backs up to the last index where the logs may match, a term at a time (end of section 5.3). */
function onRejected(turn: Turn, peer: MutableProgress, m: AppendResponse): void {
  const isStale =
    peer.state === "snapshot" ||
    m.index <= peer.matched ||
    (peer.state === "probe" && m.index !== peer.next - 1);
  if (isStale) return;
  const agreement = logs.agreementBefore(turn.draft.log, m.hintIndex, m.hintTerm);
  progress.becomeProbe(peer, minIndex(m.index, nextIndex(agreement)));
}

function noteHeard(
  { draft, now }: Turn,
  peer: MutableProgress,
  { sentAt, promiseMs }: AppendResponse | HeartbeatResponse,
): void {
  if (now > peer.heardMs) peer.hasJustMatched = false;
  peer.heardMs = now;
  // A `sentAt` in the future did not come from this clock, and must not extend the lease.
  if (sentAt <= peer.echoedMs || sentAt > now) return;
  peer.echoedMs = sentAt;
  peer.leaseUntilMs = leaseEnd(draft.config, sentAt, promiseMs);
}

/** Commits the highest index durable on a quorum, if it is of the current term (section 5.4.2). */
export function advanceCommit(turn: Turn): void {
  turn.recount = false;
  const { draft } = turn;
  const { peers, log } = draft;
  const index = quorumValue(inForce(draft.history).configuration, (voter) => {
    if (voter === draft.config.id) return draft.durable;
    for (const { peer, matched } of peers) if (peer === voter) return matched;
    return 0;
  }) as LogIndex;
  if (index <= draft.commit || logs.termAt(log, index) !== draft.term) return;
  commitAsLeader(turn, index);
}

/** The connection to `from` broke, so its inflight appends are probably lost. */
export function onUnreachable(turn: Turn, from: PeerId): void {
  const at = placeOf(turn, from);
  if (turn.draft.role !== "leader" || at < 0) return;
  if (turn.draft.peers[at]!.state !== "replicate") return;
  const peer = editPeer(turn, at);
  progress.becomeProbe(peer, nextIndex(peer.matched));
  peer.waiting = true;
}
