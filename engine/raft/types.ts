/**
 * Raft's types: entries, configurations, messages, inputs and effects.
 *
 * Commands are opaque bytes. "The driver" is the caller of `step`: a region's replica or a PD
 * member. "Duty" marks what the driver must do.
 */
import type { LogIndex, PeerId, Term, Ticket } from "../base/ids.ts";

/**
 * One entry of the log. `configuration` entries carry an encoded `ConfigurationEntry`; an empty
 * `normal` entry is a new leader's no-op.
 */
export interface Entry {
  readonly index: LogIndex;
  readonly term: Term;
  readonly type: "normal" | "configuration";
  readonly data: Uint8Array;
}

/**
 * The members of the group. Outside a joint configuration `outgoing` is empty. All lists are in
 * ascending order. A configuration is in force on a node from the moment its entry is in that
 * node's log (thesis, section 4.1), and until that entry is truncated.
 */
export interface Configuration {
  readonly voters: readonly PeerId[];
  /** The old voters of a joint configuration: decisions need a majority of both sets. */
  readonly outgoing: readonly PeerId[];
  readonly learners: readonly PeerId[];
  /** Old voters that become learners when the joint configuration is left. */
  readonly learnersNext: readonly PeerId[];
  /** Whether the leader leaves the joint configuration by itself as soon as it is committed. */
  readonly autoLeave: boolean;
}

/**
 * One elementary change of membership. `add_voter` also promotes a learner, `add_learner` also
 * demotes a voter.
 */
export interface MemberChange {
  readonly type: "add_voter" | "add_learner" | "remove";
  readonly peer: PeerId;
}

/**
 * A proposal to change the configuration. One change that touches at most one voter is done in a
 * single step; more go through a joint configuration. An empty list leaves a joint configuration.
 */
export interface ConfigurationChange {
  readonly changes: readonly MemberChange[];
  /** Opaque to Raft; the state machine finds it in the applied entry. */
  readonly context: Uint8Array;
}

/** What a `configuration` entry holds: the change, and the whole configuration that results. */
export interface ConfigurationEntry {
  readonly change: ConfigurationChange;
  readonly configuration: Configuration;
}

/** The state that must survive a crash, apart from the entries. */
export interface HardState {
  readonly term: Term;
  /** The candidate that this node voted for in `term`; 0 if none. */
  readonly vote: PeerId;
  /** Highest index known committed when this was written. May lag. */
  readonly commit: LogIndex;
}

/** The index and term of a snapshot's last entry, and the configuration at that index. */
export interface SnapshotMetadata {
  readonly index: LogIndex;
  readonly term: Term;
  readonly configuration: Configuration;
}

/** All messages carry the sender's term (for `pre` votes: the term it would campaign in). */
export type RaftMessage =
  | VoteRequest
  | VoteResponse
  | AppendRequest
  | AppendResponse
  | HeartbeatRequest
  | HeartbeatResponse
  | SnapshotMessage
  | ReadIndexRequest
  | ReadIndexResponse
  | TimeoutNow
  | SnapshotRequest;

export interface VoteRequest {
  readonly type: "vote_request";
  readonly term: Term;
  /** A pre-vote asks without raising anyone's term (thesis, section 9.6). */
  readonly pre: boolean;
  readonly lastIndex: LogIndex;
  readonly lastTerm: Term;
  /**
   * Set when the leader asked for this election: the `sentAt` of its `TimeoutNow`. A voter then
   * ignores the lease it granted, unless it has heard from that leader again since.
   */
  readonly transfer: number | undefined;
  /** Campaign priority of the candidate; higher wins between equal logs. */
  readonly priority: number;
}

export interface VoteResponse {
  readonly type: "vote_response";
  readonly term: Term;
  readonly pre: boolean;
  readonly granted: boolean;
}

export interface AppendRequest {
  readonly type: "append_request";
  readonly term: Term;
  readonly previousIndex: LogIndex;
  readonly previousTerm: Term;
  readonly entries: readonly Entry[];
  readonly commit: LogIndex;
  /**
   * The leader's monotonic clock when it sent this, in milliseconds; echoed for the lease. It is
   * frozen during a transfer.
   */
  readonly sentAt: number;
}

export interface AppendResponse {
  readonly type: "append_response";
  readonly term: Term;
  /**
   * Accepted: the last index known to equal the leader's (previous + length, never the node's own
   * last). Rejected: the refused previous index.
   */
  readonly index: LogIndex;
  readonly rejected: boolean;
  /** Rejected only: where the leader should try next, and the term there (fast back-off). */
  readonly hintIndex: LogIndex;
  readonly hintTerm: Term;
  readonly sentAt: number;
  /** The length of the promise that this renews, unless it is the default (`promise.ts`). */
  readonly promiseMs?: number;
}

export interface HeartbeatRequest {
  readonly type: "heartbeat_request";
  readonly term: Term;
  /** Never above what the receiver is known to hold. */
  readonly commit: LogIndex;
  readonly sentAt: number;
  /** Number of the latest read-index round this confirms; 0 for none. Never reused in a term. */
  readonly round: number;
}

export interface HeartbeatResponse {
  readonly type: "heartbeat_response";
  readonly term: Term;
  readonly sentAt: number;
  readonly round: number;
  /** The length of the promise that this renews, unless it is the default (`promise.ts`). */
  readonly promiseMs?: number;
}

/** Offered by the region once it has all data of the snapshot, which travels outside Raft. */
export interface SnapshotMessage {
  readonly type: "snapshot";
  readonly term: Term;
  readonly metadata: SnapshotMetadata;
}

/** A follower asks the leader for a read index. */
export interface ReadIndexRequest {
  readonly type: "read_index_request";
  readonly term: Term;
  readonly ticket: Ticket;
  /**
   * An additional query, opaque to Raft. Duty: the leader's driver replaces it with its answer
   * before it passes the message to `step`.
   */
  readonly note: Uint8Array;
}

export interface ReadIndexResponse {
  readonly type: "read_index_response";
  readonly term: Term;
  readonly ticket: Ticket;
  /** Apply up to here, then read. 0: the leader could not answer. */
  readonly index: LogIndex;
  /** The answer of the leader's driver to the request's note. */
  readonly note: Uint8Array;
}

/** Tells a caught-up follower to campaign at once. */
export interface TimeoutNow {
  readonly type: "timeout_now";
  readonly term: Term;
  /** The leader's monotonic clock when it gave up its lease for this transfer, in milliseconds. */
  readonly sentAt: number;
}

/**
 * A follower has lost the data of its state machine, though not its log: it wants a snapshot at or
 * above `index`, which is what it has applied. Repeated with every heartbeat until it has one.
 */
export interface SnapshotRequest {
  readonly type: "snapshot_request";
  readonly term: Term;
  readonly index: LogIndex;
}

export type RaftInput =
  /** Time has passed; comes at least every `tickMs`. For `graceMs` see `delays.ts`. */
  | { readonly type: "tick"; readonly graceMs?: number }
  /**
   * Send followers the commit index now, without waiting for entries or a tick, because something
   * waits for them to apply. Ignored unless this peer leads.
   */
  | { readonly type: "broadcast_commit" }
  /**
   * The leader reported at `sentAt` that it has committed its whole log, which ends at this
   * follower's last entry. It counts as a heartbeat that needs no response.
   */
  | { readonly type: "leader_idle"; readonly leader: PeerId; readonly sentAt: number }
  | { readonly type: "received"; readonly from: PeerId; readonly message: RaftMessage }
  /**
   * Append these commands, in order. Keeps the arrays. Answered by `proposed` or
   * `proposal_dropped`.
   */
  | { readonly type: "propose"; readonly commands: readonly Uint8Array[] }
  | { readonly type: "propose_change"; readonly change: ConfigurationChange }
  /**
   * Ask for an index from which a read is linearizable. Answered by `read_ready` or `read_dropped`.
   * A follower sends `note` to the leader.
   */
  | { readonly type: "read"; readonly ticket: Ticket; readonly note?: Uint8Array }
  | { readonly type: "transfer_leader"; readonly to: PeerId }
  /** Campaign now, without waiting for the election timeout. */
  | { readonly type: "campaign" }
  /** Every `persist` and `restore` effect up to and including this ticket is durable. */
  | { readonly type: "persisted"; readonly ticket: Ticket }
  /** The state machine holds everything up to `index`. */
  | { readonly type: "applied"; readonly index: LogIndex }
  /**
   * The state machine's data is lost. Applying stops, and the outstanding page is void, until a
   * snapshot at or above the applied index is installed. A leader transfers its leadership.
   */
  | { readonly type: "request_snapshot" }
  | { readonly type: "data_recovered" }
  /**
   * This snapshot's data has arrived. A peer that needs it installs it without an offer: the sender
   * may have lost its data meanwhile, and this may be the last copy.
   */
  | { readonly type: "snapshot_received"; readonly metadata: SnapshotMetadata }
  /** `peer` cannot append the entry at `atLeast`, which this leader has applied. */
  | { readonly type: "snapshot_needed"; readonly peer: PeerId; readonly atLeast: LogIndex }
  /** Another peer has applied this entry. Ignored if the log lacks the entry. */
  | { readonly type: "committed"; readonly index: LogIndex; readonly term: Term }
  /** Compact the log up to `index`, which the state machine holds durably. */
  | { readonly type: "compact"; readonly index: LogIndex }
  /**
   * The transfer of a snapshot at `index` to `peer` has ended. Where not `ok`, another is asked for
   * later.
   */
  | {
      readonly type: "snapshot_sent";
      readonly peer: PeerId;
      readonly index: LogIndex;
      readonly ok: boolean;
    }
  /** The connection to `peer` broke: stop streaming to it until it answers. */
  | { readonly type: "unreachable"; readonly peer: PeerId };

export type RaftEffect =
  /** May be lost, delayed, repeated or reordered. It never has to wait for the disk. */
  | { readonly type: "send"; readonly to: PeerId; readonly message: RaftMessage }
  /**
   * Duty: write in order; entries replace everything from the first one's index on. Then
   * `persisted`.
   */
  | {
      readonly type: "persist";
      readonly ticket: Ticket;
      readonly hardState: HardState | undefined;
      readonly entries: readonly Entry[];
    }
  /**
   * Duty: replace log and state machine with the snapshot and the entries after it, atomically and
   * durably, with this hard state. Then `applied` and `persisted`. An outstanding page is void.
   * There are entries only if the peer had lost its data after acknowledging them.
   */
  | {
      readonly type: "restore";
      readonly ticket: Ticket;
      readonly hardState: HardState;
      readonly metadata: SnapshotMetadata;
      readonly entries: readonly Entry[];
    }
  /**
   * Duty: apply in order, then `applied`. Contiguous, committed, and durable on this node. At most
   * a page; the next follows `applied`.
   */
  | { readonly type: "apply"; readonly entries: readonly Entry[] }
  /**
   * Duty: stream a snapshot at or above `atLeast` to this peer, then `snapshot_sent`. May be
   * ordered again while one is under way.
   */
  | { readonly type: "send_snapshot"; readonly to: PeerId; readonly atLeast: LogIndex }
  /** `note` is the leader's answer to a follower's note; empty for a read at the leader. */
  | {
      readonly type: "read_ready";
      readonly ticket: Ticket;
      readonly index: LogIndex;
      readonly note: Uint8Array;
    }
  | { readonly type: "read_dropped"; readonly ticket: Ticket }
  /** This peer or `peer` has violated the protocol. `cause` is a sentence about `peer`. */
  | { readonly type: "contradiction"; readonly peer: PeerId; readonly cause: string }
  | Rejected
  /** The commands of the last proposal are at `first`, `first + 1`, … in `term`. */
  | { readonly type: "proposed"; readonly first: LogIndex; readonly term: Term }
  | {
      readonly type: "proposal_dropped";
      readonly reason:
        | "not_leader"
        | "transferring"
        | "change_in_progress"
        | "invalid_change"
        /** A quorum of the new configuration would need a snapshot to confirm it. */
        | "quorum_behind"
        /** No quorum of the new configuration was heard within an election timeout. */
        | "quorum_silent"
        /** No voter of the new configuration has its data (`request_snapshot`). */
        | "voters_lacking"
        | "too_many_pending";
    }
  /** Role, term or known leader has changed. */
  | {
      readonly type: "status";
      readonly role: Role;
      readonly term: Term;
      readonly leader: PeerId | undefined;
    };

export type Role = "follower" | "pre_candidate" | "candidate" | "leader";

/** Settings of a group. All times are of the monotonic clock, in milliseconds. */
export interface RaftConfig {
  readonly id: PeerId;
  /**
   * Seeds the generator that draws election timeouts and the first number of forwarded reads. Draw
   * it afresh whenever the node starts: an answer meant for an earlier life must not match.
   */
  readonly seed: number;
  readonly heartbeatMs: number;
  /** A follower campaigns after [electionMs, 2 * electionMs) without a leader. */
  readonly electionMs: number;
  /**
   * How long a leader may serve reads after a quorum heard from it, at most (`promise.ts`). Less
   * than `electionMs`.
   */
  readonly leaseMs: number;
  /** Most bytes of entries in an append, and in an `apply` page. Each holds at least one entry. */
  readonly maxAppendBytes: number;
  readonly maxApplyBytes: number;
  /** Unacknowledged append messages to one follower, and the bytes in them. */
  readonly maxInflightMessages: number;
  readonly maxInflightBytes: number;
  /** Proposed and not yet committed bytes at which further proposals are refused. */
  readonly maxUncommittedBytes: number;
}

/** `rejections.ts` has a sentence for each. */
export type RejectionReason =
  | "stale_term"
  | "lease"
  | "restarted"
  | "already_voted"
  | "has_leader"
  | "log_behind"
  | "lower_priority"
  | "log_mismatch"
  | "stale_transfer"
  | "cannot_campaign"
  | "restoring"
  | "stale_snapshot"
  | "not_leader"
  | "not_member";

/** For the node's log: a vote was refused, or a message was not acted on. */
export interface Rejected {
  readonly type: "rejected";
  readonly from: PeerId;
  readonly message: RaftMessage;
  readonly reason: RejectionReason;
  /** The term and the vote are those of the rejecting peer. */
  readonly term: Term;
  readonly vote: PeerId;
  readonly lastIndex: LogIndex;
  readonly lastTerm: Term;
}
