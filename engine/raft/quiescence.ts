/**
 * Groups that are not ticked while idle. Their owner watches the other nodes instead, and credits
 * that contact to the timers. It extends a lease only for a follower that supports the leader: one
 * whose owner credits the same contact to its promise not to vote
 * (docs/design/raft.md#hibernation).
 */
import { assert } from "../base/assert.ts";
import type { PeerId } from "../base/ids.ts";
import { copyProgress, type Progress } from "./progress.ts";
import { draftOf, type RaftState } from "./state.ts";

/** True if this peer has a leader, has applied its whole log and has nothing in flight. */
export function isQuiescent(state: RaftState): boolean {
  const { log, reads } = state;
  return (
    state.leader !== 0 &&
    state.applied === log.last &&
    log.lastTerm === state.term &&
    state.writes.length + state.held.length === 0 &&
    reads.waiting.length + reads.rounds.length + reads.forwarded.length === 0 &&
    state.transfer === undefined &&
    state.restoring === undefined &&
    !state.dataLost
  );
}

/** The state with its next election at `atMs`. */
export function withElectionAt(state: RaftState, atMs: number): RaftState {
  const draft = draftOf(state);
  draft.electionAtMs = atMs;
  return draft;
}

/** The state as if the last `stallMs` had not counted towards any wait for another peer. */
export function withStall(state: RaftState, nowMs: number, stallMs: number): RaftState {
  if (state.role === "follower" && state.leader === 0) return state;
  if (state.role !== "leader") {
    return withElectionAt(state, Math.min(state.electionAtMs + stallMs, nowMs + state.timeoutMs));
  }
  const draft = draftOf(state);
  draft.heldUpMs = Math.min(nowMs, state.heldUpMs + stallMs);
  draft.peers = state.peers.map((peer) => {
    const copy = copyProgress(peer);
    copy.heardMs = Math.min(nowMs, peer.heardMs + stallMs);
    return copy;
  });
  return draft;
}

/**
 * The state as if each peer had last sent a message at `contactMs`, and each follower the response
 * that `echoOf` describes.
 */
export function withContact(
  state: RaftState,
  nowMs: number,
  contactMs: (peer: PeerId) => number,
  echoOf: (follower: Progress) => Pick<Progress, "echoedMs" | "leaseUntilMs"> | undefined,
): RaftState {
  const draft = draftOf(state);
  if (state.role === "leader") {
    draft.heldUpMs = nowMs;
    draft.peers = state.peers.map((peer) => {
      const copy = copyProgress(peer);
      copy.heardMs = Math.max(peer.heardMs, contactMs(peer.peer));
      const echo = echoOf(peer);
      if (echo !== undefined && echo.echoedMs > peer.echoedMs) {
        copy.echoedMs = echo.echoedMs;
        copy.leaseUntilMs = echo.leaseUntilMs;
      }
      return copy;
    });
  } else {
    draft.heardMs = Math.max(state.heardMs, contactMs(state.leader));
    // Followers that wake long after a failure still wait the random part of their timeout.
    draft.electionAtMs = Math.max(draft.heardMs, nowMs - state.config.electionMs) + state.timeoutMs;
  }
  return draft;
}

/** The leader's state with `follower` supporting it in `epoch`, or not at all if that is 0. */
export function withSupport(state: RaftState, follower: PeerId, epoch: number): RaftState {
  if (state.peers.every(({ peer, supportEpoch }) => peer !== follower || supportEpoch === epoch))
    return state;
  assert(epoch === 0 || state.transfer === undefined, "a transfer takes no support");
  const draft = draftOf(state);
  draft.peers = state.peers.map((peer) => {
    if (peer.peer !== follower) return peer;
    const copy = copyProgress(peer);
    copy.supportEpoch = epoch;
    return copy;
  });
  return draft;
}

/** The leader's state after its owner has sent the commit index to all followers. */
export function withCommitSent(state: RaftState): RaftState {
  if (state.peers.every(({ commitSent }) => commitSent >= state.commit)) return state;
  const draft = draftOf(state);
  draft.peers = state.peers.map((peer) => {
    const copy = copyProgress(peer);
    copy.commitSent = state.commit;
    return copy;
  });
  return draft;
}

/** The leader's state with its next heartbeat at `atMs`. */
export function withHeartbeatAt(state: RaftState, atMs: number): RaftState {
  const draft = draftOf(state);
  draft.heartbeatAtMs = atMs;
  return draft;
}
