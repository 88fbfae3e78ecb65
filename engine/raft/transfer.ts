/**
 * Leader transfer (thesis, section 3.10). The leader stops proposals and lease reads, lets the
 * target catch up, and sends it `TimeoutNow`. It aborts the transfer after an election timeout.
 */
import type { PeerId } from "../base/ids.ts";
import type { Turn } from "./turn.ts";
import type { Progress } from "./progress.ts";
import type { Draft } from "./state.ts";
import type { TimeoutNow } from "./types.ts";
import { assert } from "../base/assert.ts";
import { inForce, isVoter } from "./configuration.ts";
import { isQuiet } from "./lease.ts";
import { NEVER_MS, hasLostData } from "./progress.ts";
import { editPeer, placeOf, send } from "./turn.ts";

/** Starts a transfer to `to`. Ignored unless this peer leads and `to` is another voter. */
export function onTransfer(turn: Turn, to: PeerId): void {
  const { draft, now } = turn;
  if (draft.role !== "leader" || to === draft.config.id) return;
  if (!isVoter(inForce(draft.history).configuration, to)) return;
  if (draft.transfer?.to === to) return;
  // A peer that has lost its data could serve no requests.
  if (hasLostData(draft.peers[placeOf(turn, to)]!, now, draft.config.electionMs)) return;
  draft.transfer = { to, fencedMs: now };
  // Keepalives go on during a transfer, and do not tell a voter that it was aborted.
  for (let at = 0; at < draft.peers.length; at++) editPeer(turn, at).supportEpoch = 0;
  turn.flush = true;
  const target = draft.peers[placeOf(turn, to)]!;
  if (target.matched === draft.log.last) sendTimeoutNow(turn);
}

/**
 * Transfers to the most up-to-date active voter that has its data. For a leader that has lost its
 * own data, or whose disk is stuck.
 */
export function handOff(turn: Turn): void {
  const { draft, now } = turn;
  const { electionMs } = draft.config;
  const { configuration } = inForce(draft.history);
  let best: Progress | undefined;
  for (const peer of draft.peers) {
    if (!isVoter(configuration, peer.peer) || hasLostData(peer, now, electionMs)) continue;
    // A peer that has responded to this leader has also reported any loss of data.
    if (now - peer.heardMs >= electionMs || peer.echoedMs === NEVER_MS) continue;
    if (best === undefined || peer.matched > best.matched) best = peer;
  }
  if (best !== undefined) onTransfer(turn, best.peer);
}

/** Tells the caught-up target to campaign. Repeated with each heartbeat, in case it is lost. */
export function sendTimeoutNow(turn: Turn): void {
  const { draft } = turn;
  assert(draft.transfer !== undefined, "the lease is given up before another may campaign");
  const { to, fencedMs } = draft.transfer;
  send(turn, to, { type: "timeout_now", term: draft.term, sentAt: fencedMs });
}

/** At each heartbeat: aborts, starts or retries a transfer. */
export function continueTransfer(turn: Turn, graceMs: number): void {
  const { draft, now } = turn;
  if (draft.transfer !== undefined && now - draft.transfer.fencedMs >= draft.config.electionMs) {
    draft.transfer = undefined;
    return;
  }
  if (draft.transfer === undefined) {
    watchDisk(turn);
    if (isHeldUp(turn, graceMs) || draft.dataLost) handOff(turn);
    return;
  }
  const at = placeOf(turn, draft.transfer.to);
  if (at >= 0 && draft.peers[at]!.matched === draft.log.last) sendTimeoutNow(turn);
}

/**
 * True if the heartbeat tick may have to start, retry or abort a transfer. The heartbeats of
 * read-index rounds must then not postpone it, or steady reads would do so forever.
 */
export function needsHeartbeatTick(turn: Turn): boolean {
  const { transfer, dataLost } = turn.draft;
  return transfer !== undefined || dataLost || (isDiskBehind(turn.draft) && isHeldUp(turn, 0));
}

/**
 * True if other peers have written what this leader has not. One follower alone commits nothing,
 * but it can be elected by the voters that this leader does not reach.
 */
function isDiskBehind({ durable, commit, peers, history }: Draft): boolean {
  if (durable < commit) return true;
  const { configuration } = inForce(history);
  return (
    configuration.voters.length > 2 &&
    peers.some(({ peer, matched }) => durable < matched && isVoter(configuration, peer))
  );
}

/** Tracks since when `durable` has been stuck behind other peers. */
function watchDisk({ draft, now }: Turn): void {
  if (!isDiskBehind(draft) || draft.durable !== draft.heldUpAt) {
    draft.heldUpAt = draft.durable;
    draft.heldUpMs = now;
  }
}

/**
 * True if the leader's disk has made no progress for an election timeout. The leader applies only
 * durable entries, so it can answer no client meanwhile. A slow disk that progresses does not
 * count.
 */
function isHeldUp({ draft, now }: Turn, graceMs: number): boolean {
  return now - draft.heldUpMs >= draft.config.electionMs + graceMs;
}

/** True if `m` is from the current leader, and no later message from it has arrived. */
export function isCurrent(turn: Turn, from: PeerId, m: TimeoutNow): boolean {
  const { draft, now } = turn;
  if (draft.role !== "follower" || draft.leader !== from || isQuiet(draft, now)) return false;
  return draft.heardTerm === draft.term && m.sentAt >= draft.heardSentAt;
}
