/** One replica of a region on one store: its Raft group, applied state and waiting calls. */
import type { LogIndex, PeerId, RegionId, StoreId, Term, Ticket } from "../base/ids.ts";
import { NONE } from "../base/lists.ts";
import type { Peer, Region } from "../protocol/gen/metapb.ts";
import type { RaftState } from "../raft/state.ts";
import type { Configuration } from "../raft/types.ts";
import type { MvccRead, MvccWrite, MvccWriteMethod } from "../mvcc/calls.ts";
import type { RawRead, RawWriteMethod } from "../raw/request.ts";
import type { FileName } from "../storage/disk.ts";
import { idOf, peerById, storeIdOf } from "./descriptor.ts";
import type { SnapshotHead } from "./snapshot/head.ts";
import type { Receipt, Window } from "./transfer.ts";
import type { Merging } from "./merge-state.ts";
import type { ExtractJob } from "../storage/lsm/types.ts";
import type { RawEntry, WriteEntry } from "./command.ts";
import type { AppliedWrites } from "./applied-writes.ts";
import type { TableDamage } from "../storage/table/types.ts";
import type { KeyRange } from "../base/range.ts";

export interface Replica {
  /**
   * As of `applied`. Without peers while this store does not know the region's range and members
   * yet.
   */
  readonly region: Region;
  /** This store's own peer, as of `applied`. */
  readonly peer: Peer;
  readonly raft: RaftState;
  /** Last entry whose effects the data holds. */
  readonly applied: LogIndex;
  readonly appliedTerm: Term;
  /** The configuration as of `applied`. Raft's may be newer. */
  readonly configuration: Configuration;
  /** As of `applied`. Undefined until a raw write has asked to be recorded. */
  readonly appliedWrites: AppliedWrites | undefined;
  /** This replica's proposals whose outcome is unknown, oldest first. */
  readonly pending: readonly Pending[];
  readonly reads: readonly WaitingReads[];
  /** Snapshots that are being sent to other replicas. */
  readonly outgoing: readonly OutgoingSnapshot[];
  readonly generation: SnapshotGeneration | undefined;
  readonly incoming: IncomingSnapshot | undefined;
  /** Set while part of the data is corrupt. */
  readonly damaged: Damaged | undefined;
  /** The last split or merge that no flush has made durable yet; 0 for none. See `canLeave`. */
  readonly splitAt: LogIndex;
  /** No region needs the uncommitted splits up to this entry. See `pending-split.ts`. */
  readonly dismissedSplit: { readonly index: LogIndex; readonly term: Term } | undefined;
  /** When a new leader learned that another region has taken keys of this version of its own. */
  readonly outdated: { readonly version: number; readonly sinceMs: number } | undefined;
  /** Set while the region is the source or the target of a merge. */
  readonly merge: Merging | undefined;
  /** The last merge that this process has applied; 0 for none. `max_ts` is synced after each. */
  readonly mergedAt: LogIndex;
  /** The applied index of the last flush since the start or a snapshot; 0 before that flush. */
  readonly flushed: LogIndex;
  /** Peers that the descriptor does not list, but that have sent a message or are being added. */
  readonly unlistedPeers: readonly Peer[];
  /** Monotonic time of the last report to the placement driver. */
  readonly reportedAt: number;
  /** How many peers that report named as pending. */
  readonly reportedPending: number;
}

/**
 * The calls that wait for one proposed entry. The entry at `index` is theirs only if it has this
 * term.
 */
export interface Pending {
  readonly index: LogIndex;
  readonly term: Term;
  readonly callers: readonly PendingCaller[];
  /** What the entry was encoded from, so that its proposer need not decode it. */
  readonly source?: RawEntry | WriteEntry | undefined;
  /** Monotonic time of the first tick at which its proposer no longer led. */
  readonly deposedAt?: number;
}

/** One call within an entry, and how many of the entry's commands are its own. */
export interface PendingCaller {
  readonly ticket: Ticket;
  readonly method: RawWriteMethod | MvccWriteMethod | "SplitRegion" | "KvScan";
  readonly commands: number;
  /** The place of its first command, if earlier callers have been removed. */
  readonly first?: number;
}

/** Reads that share one read index request. */
export interface WaitingReads {
  readonly ticket: Ticket;
  /** The read index; undefined until Raft has confirmed it. */
  readonly index: LogIndex | undefined;
  /** Monotonic time at which they began to wait. */
  readonly since: number;
  /** The region's version when they were checked. */
  readonly version: number;
  readonly calls: readonly ReadCall[];
}

/**
 * A call that must see everything committed before its arrival: a read, or a write's evaluation.
 */
export interface ReadCall {
  readonly ticket: Ticket;
  readonly call: RawRead | MvccRead | MvccWrite;
}

/**
 * A snapshot for one follower. Until `sending` is set, it waits for tables at or above `atLeast`.
 */
export interface OutgoingSnapshot {
  readonly to: PeerId;
  readonly atLeast: LogIndex;
  /** Monotonic time at which Raft asked for it. */
  readonly since: number;
  readonly sending: Sending | undefined;
}

/** The progress of a transfer. */
export interface Sending extends Window {
  /** Monotonic time at which this attempt began. */
  readonly begunAt: number;
  /** Index and term of the snapshot. */
  readonly index: LogIndex;
  readonly term: Term;
  /** Distinguishes this transfer from earlier ones of the same snapshot. */
  readonly attempt: number;
  /** Pieces of the window wait for the rate limit. */
  readonly isHeld: boolean;
}

/** The snapshot of this region that is being generated or kept. Concurrent transfers share it. */
export interface SnapshotGeneration {
  /** A receiver has refused a piece, which may be unreadable. No new transfer uses the tables. */
  readonly isSuspect?: true;
  /** The ticket of the job that writes the tables; undefined until the memtable is frozen. */
  readonly ticket: Ticket | undefined;
  /** The applied index when the job started. */
  readonly index: LogIndex;
  /** Describes the tables, once they are written. */
  readonly made: SnapshotHead | undefined;
  /** Set if the tables are not on the disk, and are built from this job when they are sent. */
  readonly source?: ExtractJob | undefined;
  /** Monotonic time at which a transfer last needed them. */
  readonly usedAt: number;
}

/** A snapshot that is being received: its tables are written piece by piece. */
export interface IncomingSnapshot extends Receipt {
  readonly from: PeerId;
  readonly index: LogIndex;
  readonly term: Term;
  readonly attempt: number;
  /** With the numbers that the tables have here. */
  readonly head: SnapshotHead;
  /** Monotonic time at which the last piece came. */
  readonly pieceAt: number;
  /** When the sender was last told that a write goes on. */
  readonly noticeAt?: number;
  /** The disk write of the last piece, and the store that gets its acknowledgement. */
  readonly writing: { readonly ticket: Ticket; readonly to: StoreId } | undefined;
  /** All pieces are received, verified and durable. */
  readonly complete: boolean;
}

/** Why a replica is quarantined (`quarantine.ts`). */
export interface Damaged {
  /** The damage is latent, and the replica has left service only to receive a snapshot. */
  readonly isVoluntary?: true;
  /** The failed read, if nothing else is wrong with the data. Absent if that may be incomplete. */
  readonly cause?: TableDamage | undefined;
  /** Without a `cause`: the only ranges that may be incomplete, if they are known. */
  readonly lost?: readonly KeyRange[];
  /** All ranges that cannot be read, once unsafe recovery has looked for them. */
  readonly unreadable?: readonly KeyRange[];
  readonly file: FileName;
  readonly offset: number;
  /** A description for the operator. */
  readonly detail: string;
  /** Wall clock when it was found, in milliseconds of the Unix epoch. */
  readonly sinceMs: number;
}

/** A replica without waiting calls. */
export const newReplica = (
  known: Pick<Replica, "region" | "peer" | "raft" | "applied" | "appliedTerm" | "configuration"> &
    Partial<Pick<Replica, "appliedWrites">>,
): Replica => ({
  region: known.region,
  peer: known.peer,
  raft: known.raft,
  applied: known.applied,
  appliedTerm: known.appliedTerm,
  configuration: known.configuration,
  appliedWrites: known.appliedWrites,
  pending: NONE,
  reads: NONE,
  outgoing: NONE,
  generation: undefined,
  incoming: undefined,
  damaged: undefined,
  splitAt: 0 as LogIndex,
  dismissedSplit: undefined,
  outdated: undefined,
  merge: undefined,
  mergedAt: 0 as LogIndex,
  flushed: 0 as LogIndex,
  unlistedPeers: NONE,
  reportedAt: Number.NEGATIVE_INFINITY,
  reportedPending: 0,
});

export const regionId = (replica: Replica): RegionId => idOf(replica.region);

/** Runs for every message. It lists all fields, because a spread costs ten times as much. */
export function withRaft(replica: Replica, raft: RaftState): Replica {
  return {
    region: replica.region,
    peer: replica.peer,
    raft,
    applied: replica.applied,
    appliedTerm: replica.appliedTerm,
    configuration: replica.configuration,
    appliedWrites: replica.appliedWrites,
    pending: replica.pending,
    reads: replica.reads,
    outgoing: replica.outgoing,
    generation: replica.generation,
    incoming: replica.incoming,
    damaged: replica.damaged,
    splitAt: replica.splitAt,
    dismissedSplit: replica.dismissedSplit,
    outdated: replica.outdated,
    merge: replica.merge,
    mergedAt: replica.mergedAt,
    flushed: replica.flushed,
    unlistedPeers: replica.unlistedPeers,
    reportedAt: replica.reportedAt,
    reportedPending: replica.reportedPending,
  };
}

/** The replica after applying an entry. It lists all fields for the same reason. */
export function withApplied(
  replica: Replica,
  applied: LogIndex,
  appliedTerm: Term,
  pending: readonly Pending[],
): Replica {
  return {
    region: replica.region,
    peer: replica.peer,
    raft: replica.raft,
    applied,
    appliedTerm,
    configuration: replica.configuration,
    appliedWrites: replica.appliedWrites,
    pending,
    reads: replica.reads,
    outgoing: replica.outgoing,
    generation: replica.generation,
    incoming: replica.incoming,
    damaged: replica.damaged,
    splitAt: replica.splitAt,
    dismissedSplit: replica.dismissedSplit,
    outdated: replica.outdated,
    merge: replica.merge,
    mergedAt: replica.mergedAt,
    flushed: replica.flushed,
    unlistedPeers: replica.unlistedPeers,
    reportedAt: replica.reportedAt,
    reportedPending: replica.reportedPending,
  };
}

/** The replica with some fields changed. The second copy restores the one hidden class. */
export function withReplica(replica: Replica, change: Partial<Replica>): Replica {
  const changed = { ...replica, ...change };
  return withRaft(changed, changed.raft);
}

/** The most peers that are remembered although the descriptor does not list them. */
const MAX_UNLISTED_PEERS = 8;

/** Remembers the stores of `peers`, which the descriptor does not list yet. */
export function rememberPeers(replica: Replica, peers: readonly Peer[]): Replica {
  const others = replica.unlistedPeers.filter(({ id }) => !peers.some((peer) => peer.id === id));
  const unlistedPeers = [...others, ...peers].slice(-MAX_UNLISTED_PEERS);
  return withReplica(replica, { unlistedPeers });
}

/** The store of a peer, from the descriptor or from `unlistedPeers`. */
export function storeOf(replica: Replica, peer: PeerId): StoreId | undefined {
  const known =
    peerById(replica.region, peer) ?? replica.unlistedPeers.find((other) => other.id === peer);
  return known === undefined ? undefined : storeIdOf(known);
}
