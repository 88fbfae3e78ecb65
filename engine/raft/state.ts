/**
 * The state of one Raft peer. A `RaftState` is immutable: `step` returns a new one.
 *
 * Invariants, which hold after every step:
 *
 * 1. `term` and `commit` never decrease. A peer votes for at most one candidate in a term.
 * 2. `applied <= handedOut <= commit <= log.last`, and `durable <= written <= log.last`.
 * 3. Log indexes are consecutive, and terms never decrease along the log.
 * 4. A committed entry is never truncated, and a leader never truncates its log.
 * 5. A granted vote, a vote request or an acknowledgment of entries is sent only when the state
 *    that it reports is durable. Until then it waits in `held`. A new term discards it.
 * 6. A leader commits an index only if it is durable on a quorum and its entry is of the current
 *    term. The leader counts itself only up to `durable`.
 * 7. Entries are applied in order, one page at a time, once committed and durable on this node.
 * 8. The last configuration in the log is in force, committed or not. A leader appends a change
 *    only when the previous one and an entry of its own term are committed.
 * 9. A lease ends before a quorum can elect another leader (`lease.ts`).
 * 10. A message that contradicts this state is dropped and reported (`contradiction.ts`). It never
 *     fails an assertion.
 *
 * A step copies the state once into a `Draft`, which its handlers modify: it changes many fields,
 * and each `withX` would cost a whole copy. Objects that the draft refers to are never modified,
 * except the `Progress` records copied by `editPeer`.
 */
import type { LogIndex, PeerId, Term, Ticket } from "../base/ids.ts";
import type { Prng } from "../base/prng.ts";
import type { Configuration, Entry, HardState, RaftConfig, RaftMessage, Role } from "./types.ts";
import type { History } from "./configuration.ts";
import type { Log } from "./log.ts";
import type { Progress } from "./progress.ts";
import type { Vote } from "./quorum.ts";

export interface RaftState {
  readonly config: RaftConfig;
  readonly role: Role;
  readonly term: Term;
  /** The candidate that this peer voted for in `term`; 0 if none. */
  readonly vote: PeerId;
  /** The leader of `term`; 0 if unknown. */
  readonly leader: PeerId;

  readonly log: Log;
  /** Configurations from the base of the log on; the last one is in force. */
  readonly history: History;
  /** Highest index known to be committed. */
  readonly commit: LogIndex;
  /** Highest index that the state machine has applied. */
  readonly applied: LogIndex;
  /** Highest index emitted for applying. The next page waits until `applied` reaches it. */
  readonly handedOut: LogIndex;

  /** The ticket of the latest write. */
  readonly ticket: Ticket;
  /** All writes up to this ticket are durable. */
  readonly durableTicket: Ticket;
  /** Writes in flight, oldest first. */
  readonly writes: readonly Write[];
  /** Highest index emitted for writing. Later entries are emitted at the end of the step. */
  readonly written: LogIndex;
  /** Entries up to here are durable on this node. */
  readonly durable: LogIndex;
  /** The latest hard state emitted for writing. */
  readonly writtenHardState: HardState;
  /** The latest hard state known to be durable. */
  readonly durableHardState: HardState;
  /** Messages that wait for a write to be durable, oldest first. All are of the current term. */
  readonly held: readonly Held[];
  /** The snapshot being installed. The peer does not campaign meanwhile. */
  readonly restoring: Restoring | undefined;
  /**
   * The state machine's data is lost, and a snapshot has been requested. Log and hard state are
   * intact, so the peer still replicates and votes. It applies nothing, and leads only if it must.
   */
  readonly dataLost: boolean;

  /** Draws the election timeouts. */
  readonly prng: Prng;
  /** When this peer campaigns, unless it is the leader. */
  readonly electionAtMs: number;
  /** The current election timeout, drawn from [electionMs, 2 electionMs). */
  readonly timeoutMs: number;
  /** When a leader was last heard from. This peer refuses votes for `electionMs` after that. */
  readonly heardMs: number;
  /**
   * The term and the latest `sentAt` of the leader that was last heard. A transfer with an earlier
   * `sentAt` was aborted.
   */
  readonly heardTerm: Term;
  readonly heardSentAt: number;
  /** The end of the quiet period after a restart, in which this peer does not vote (`lease.ts`). */
  readonly quietUntilMs: number;
  /** Added to the quiet period and to each promise (`promise.ts`). */
  readonly extraPromiseMs: number;
  /** The responses in the current election or pre-vote. */
  readonly votes: readonly Vote[];
  /** Elections begun since a leader was last heard. */
  readonly campaigns: number;

  /** Leader: the progress of every other peer, ascending. Empty in other roles. */
  readonly peers: readonly Progress[];
  /** Leader: the index of its no-op entry. */
  readonly termStart: LogIndex;
  /** Leader: the size of the entries after `commit`, in bytes. */
  readonly uncommittedBytes: number;
  readonly heartbeatAtMs: number;
  /**
   * Leader: detects a stuck disk. `durable` has stayed at `heldUpAt`, below `commit`, since
   * `heldUpMs`.
   */
  readonly heldUpAt: LogIndex;
  readonly heldUpMs: number;
  readonly transfer: Transfer | undefined;

  readonly reads: Reads;
}

/** A write in flight, and what is durable once it completes. */
export interface Write {
  readonly ticket: Ticket;
  /** Lowered when these entries are truncated meanwhile. */
  readonly last: LogIndex;
  readonly hardState: HardState;
}

/** A message to send when `ticket` is durable. One addressed to this peer is handled then. */
export interface Held {
  readonly ticket: Ticket;
  readonly to: PeerId;
  readonly message: RaftMessage;
}

export interface Restoring {
  readonly ticket: Ticket;
  readonly index: LogIndex;
}

/**
 * A leader transfer in progress. From `fencedMs` on, the leader serves no lease read and sends no
 * later `sentAt`.
 */
export interface Transfer {
  readonly to: PeerId;
  readonly fencedMs: number;
}

/** Pending read-index requests (thesis, section 6.4). */
export interface Reads {
  /** The latest round of this term. */
  readonly round: number;
  /** Leader: reads that are in no round yet. */
  readonly waiting: readonly Read[];
  /** Leader: rounds that no quorum has confirmed yet, oldest first. */
  readonly rounds: readonly ReadRound[];
  /** Follower: reads sent to the leader and not yet answered. */
  readonly forwarded: readonly ForwardedRead[];
  /**
   * The number of the next forwarded read. It starts at a random value, so that a response to a
   * request from before a restart matches nothing.
   */
  readonly nextNumber: Ticket;
}

/** A read-index request from this peer or from a follower. */
export interface Read {
  readonly from: PeerId;
  readonly ticket: Ticket;
  /** Returned with the response. */
  readonly note: Uint8Array;
}

/** Reads that get the read index `index` once a quorum has confirmed `round`. */
export interface ReadRound {
  readonly round: number;
  readonly index: LogIndex;
  readonly reads: readonly Read[];
}

export interface ForwardedRead {
  readonly ticket: Ticket;
  /** The ticket in the message. */
  readonly number: Ticket;
  readonly expiresMs: number;
}

/** The mutable copy of the state within a step. */
export type Draft = { -readonly [K in keyof RaftState]: RaftState[K] };

/** Copies `state` for a step to modify. */
export function draftOf(state: RaftState): Draft {
  return {
    config: state.config,
    role: state.role,
    term: state.term,
    vote: state.vote,
    leader: state.leader,
    log: state.log,
    history: state.history,
    commit: state.commit,
    applied: state.applied,
    handedOut: state.handedOut,
    ticket: state.ticket,
    durableTicket: state.durableTicket,
    writes: state.writes,
    written: state.written,
    durable: state.durable,
    writtenHardState: state.writtenHardState,
    durableHardState: state.durableHardState,
    held: state.held,
    restoring: state.restoring,
    dataLost: state.dataLost,
    prng: state.prng,
    electionAtMs: state.electionAtMs,
    timeoutMs: state.timeoutMs,
    heardMs: state.heardMs,
    heardTerm: state.heardTerm,
    heardSentAt: state.heardSentAt,
    quietUntilMs: state.quietUntilMs,
    extraPromiseMs: state.extraPromiseMs,
    votes: state.votes,
    campaigns: state.campaigns,
    peers: state.peers,
    termStart: state.termStart,
    uncommittedBytes: state.uncommittedBytes,
    heartbeatAtMs: state.heartbeatAtMs,
    heldUpAt: state.heldUpAt,
    heldUpMs: state.heldUpMs,
    transfer: state.transfer,
    reads: state.reads,
  };
}

/** A peer's durable state, as the driver reads it back after a restart. */
export interface Durable {
  readonly hardState: HardState;
  /** The index and term of the last compacted entry. */
  readonly truncated: { readonly index: LogIndex; readonly term: Term };
  /** Consecutive, from `truncated.index + 1` on. */
  readonly entries: readonly Entry[];
  /** The state machine's applied index; at or above `truncated.index`. */
  readonly applied: LogIndex;
  /** The configuration in force at `applied`. */
  readonly configuration: Configuration;
}
