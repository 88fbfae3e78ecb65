/** The context of one step: the draft of the new state, the effects so far, and deferred work. */
import type { PeerId, Term } from "../base/ids.ts";
import type { MutableProgress } from "./progress.ts";
import type { Draft } from "./state.ts";
import type { RaftEffect, RaftMessage, RejectionReason, Role } from "./types.ts";
import { NONE, withLast } from "../base/lists.ts";
import { copyProgress } from "./progress.ts";

export interface Turn {
  /** The monotonic clock at this step, in milliseconds. */
  readonly now: number;
  /** The `leaseTime` of this step. */
  readonly leaseNow: number;
  /** The status at the start of the step. */
  readonly role: Role;
  readonly term: Term;
  readonly leader: PeerId;
  readonly draft: Draft;
  readonly effects: RaftEffect[];
  /** This step's messages that must wait for its write. */
  held: readonly { readonly to: PeerId; readonly message: RaftMessage }[];
  /** Leader: the log or a peer's progress changed, so there may be entries to send. */
  flush: boolean;
  /** Leader: acknowledgements or the configuration changed, so the commit index may move. */
  recount: boolean;
  /**
   * True if this step has copied `draft.peers`. Bit n of `fresh` is set if it has copied record n.
   */
  ownsPeers: boolean;
  fresh: number;
}

export function turnOf(draft: Draft, now: number, leaseNow: number = now): Turn {
  return {
    now,
    leaseNow,
    role: draft.role,
    term: draft.term,
    leader: draft.leader,
    draft,
    effects: [],
    held: NONE,
    flush: false,
    recount: false,
    ownsPeers: false,
    fresh: 0,
  };
}

/** Sends at once. Only for messages that stay true if this node crashes. */
export function send(turn: Turn, to: PeerId, message: RaftMessage): void {
  turn.effects.push({ type: "send", to, message });
}

/** Sends once this step's write is durable. A message to this peer itself is handled then. */
export function hold(turn: Turn, to: PeerId, message: RaftMessage): void {
  turn.held = withLast(turn.held, { to, message });
}

/** Reports why `message` is refused or dropped. The caller sends the response, if there is one. */
export function reject(
  turn: Turn,
  from: PeerId,
  message: RaftMessage,
  reason: RejectionReason,
): void {
  const { term, vote, log } = turn.draft;
  const { last: lastIndex, lastTerm } = log;
  turn.effects.push({ type: "rejected", from, message, reason, term, vote, lastIndex, lastTerm });
}

/** The position of `peer` in the leader's `peers`, or -1. */
export function placeOf(turn: Turn, peer: PeerId): number {
  const { peers } = turn.draft;
  for (let at = 0; at < peers.length; at++) if (peers[at]!.peer === peer) return at;
  return -1;
}

/** The progress at position `at`, copied so that this step may modify it. */
export function editPeer(turn: Turn, at: number): MutableProgress {
  const { draft } = turn;
  if (!turn.ownsPeers) {
    draft.peers = draft.peers.slice();
    turn.ownsPeers = true;
    turn.fresh = 0;
  }
  const peers = draft.peers as MutableProgress[];
  const bit = 1 << (at & 31);
  if (at >= 32 || (turn.fresh & bit) === 0) {
    peers[at] = copyProgress(peers[at]!);
    turn.fresh |= bit;
  }
  return peers[at]!;
}
