/** Read-only accessors of a peer's Raft state, for other modules. */
import type { LogIndex, PeerId, Term } from "../base/ids.ts";
import type { RaftState } from "./state.ts";
import type { Configuration, Role } from "./types.ts";
import { nextIndex } from "../base/ids.ts";
import { inForce } from "./configuration.ts";
import { quorumHeardMs } from "./lease.ts";
import * as logs from "./log.ts";

export { canReadLocally, leaseReadIndex, leaseTime } from "./lease.ts";

export const role = (state: RaftState): Role => state.role;
export const term = (state: RaftState): Term => state.term;
export const isLeader = (state: RaftState): boolean => state.role === "leader";

/** The leader of the current term, if it is known. */
export const leader = (state: RaftState): PeerId | undefined =>
  state.leader === 0 ? undefined : state.leader;

/** True during a leader transfer, when the leader accepts no proposals. */
export const isTransferring = (state: RaftState): boolean => state.transfer !== undefined;

/** Highest index known to be committed. */
export const committed = (state: RaftState): LogIndex => state.commit;
/** Highest index that the state machine has applied. */
export const applied = (state: RaftState): LogIndex => state.applied;
/** The first index in the log; the last index plus one if the log is empty. */
export const firstIndex = (state: RaftState): LogIndex => nextIndex(state.log.base);
/** The approximate memory size of the log's entries, in bytes. */
export const logBytes = (state: RaftState): number => state.log.bytes;
export const lastIndex = (state: RaftState): LogIndex => state.log.last;

/** The term of a log entry or of the last compacted one; undefined for any other index. */
export const termAt = (state: RaftState, index: LogIndex): Term | undefined =>
  logs.termAt(state.log, index);

/**
 * The configuration in force: that of the last configuration entry in the log, committed or not.
 */
export const configuration = (state: RaftState): Configuration =>
  inForce(state.history).configuration;

/** Leader: whether a quorum was heard within the last election timeout. */
export const quorumActive = (state: RaftState, nowMs: number): boolean =>
  state.role === "leader" && nowMs - quorumHeardMs(state, nowMs) < state.config.electionMs;

/** True if this peer has lost its state machine's data and is waiting for a snapshot. */
export const hasLostData = (state: RaftState): boolean => state.dataLost;

/** A leader's view of another peer. */
export interface PeerProgress {
  readonly peer: PeerId;
  /** The peer's log is durable and matches the leader's up to this index. */
  readonly matched: LogIndex;
  /** When the peer was last heard, on the leader's monotonic clock in milliseconds. */
  readonly heardMs: number;
  /** The minimum index of the snapshot that it is waiting for. */
  readonly pendingSnapshot: LogIndex | undefined;
  /** When the peer last reported that it has lost its data, on the same clock. */
  readonly dataLostMs: number;
}

/** Leader: all other peers in ascending order. Empty in other roles. */
export function progress(state: RaftState): readonly PeerProgress[] {
  return state.peers.map(
    ({ peer, matched, heardMs, dataLostMs, state: kind, pendingSnapshot }) => ({
      peer,
      matched,
      heardMs,
      pendingSnapshot: kind === "snapshot" ? pendingSnapshot : undefined,
      dataLostMs,
    }),
  );
}
