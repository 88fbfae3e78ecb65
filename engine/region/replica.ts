/**
 * One replica of a region on one store: its Raft group, what it has applied, and who waits for it.
 */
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
import type { Merging } from "./merge/state.ts";
import type { ExtractJob } from "../storage/lsm/types.ts";
import type { RawEntry, WriteEntry } from "./command.ts";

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
  /** In force at `applied`; Raft's own may be ahead of it. */
  readonly configuration: Configuration;
  /**
   * Proposals of this replica whose fate is not known yet, in the order in which they were made.
   */
  readonly pending: readonly Pending[];
  readonly reads: readonly WaitingReads[];
  /** Snapshots on their way to other replicas. */
  readonly outgoing: readonly OutgoingSnapshot[];
  readonly generation: SnapshotGeneration | undefined;
  readonly incoming: IncomingSnapshot | undefined;
  /** Set while part of the data cannot be known. */
  readonly damaged: Damaged | undefined;
  /** The last split or merge that no flush has made durable yet; 0 for none. See `canLeave`. */
  readonly splitAt: LogIndex;
  /** Set while the region is the source or the target of a merge. */
  readonly merge: Merging | undefined;
  /** The last merge that this process has applied; 0 for none. `max_ts` is synced after each. */
  readonly mergedAt: LogIndex;
  /** What the last flush since the start or since a snapshot holds; 0 before. */
  readonly flushed: LogIndex;
  /** Peers that wrote to this one, or are to be added, and that the descriptor does not name. */
  readonly acquaintances: readonly Peer[];
  /** Monotonic time of the last report to the placement driver. */
  readonly reportedAt: number;
  /** How many peers that report named as pending. */
  readonly reportedPending: number;
}

/** Who waits for one proposed entry. The entry at `index` is theirs only if it has this term. */
export interface Pending {
  readonly index: LogIndex;
  readonly term: Term;
  readonly parts: readonly PendingPart[];
  /** What the entry was encoded from, so that its proposer need not decode it. */
  readonly source?: RawEntry | WriteEntry | undefined;
  /** Monotonic time of the first tick at which its proposer no longer led. */
  readonly deposedAt?: number;
}

/** One call within an entry, and how many of the entry's commands are its own. */
export interface PendingPart {
  readonly ticket: Ticket;
  readonly method: RawWriteMethod | MvccWriteMethod | "SplitRegion";
  readonly commands: number;
  /** The place of its first command, if earlier parts have been removed. */
  readonly first?: number;
}

/** Reads that share one read index request. */
export interface WaitingReads {
  readonly ticket: Ticket;
  /** Applied state at or above this answers them; undefined while Raft has not said. */
  readonly index: LogIndex | undefined;
  /** Monotonic time at which they began to wait. */
  readonly since: number;
  /** The region's version when they were checked. */
  readonly version: number;
  readonly calls: readonly ReadCall[];
}

/** A call that must see all that was committed when it came: a read, or a write's evaluation. */
export interface ReadCall {
  readonly ticket: Ticket;
  readonly call: RawRead | MvccRead | MvccWrite;
}

/**
 * A snapshot on its way to one follower. Before `sending` it waits for tables at or above
 * `atLeast`.
 */
export interface OutgoingSnapshot {
  readonly to: PeerId;
  readonly atLeast: LogIndex;
  /** Monotonic time at which Raft asked for it. */
  readonly since: number;
  readonly sending: Sending | undefined;
}

/** How far a transfer has come. */
export interface Sending extends Window {
  /** Index and term of the snapshot. */
  readonly index: LogIndex;
  readonly term: Term;
  /** Tells this transfer from earlier ones of the same snapshot. */
  readonly attempt: number;
  /** Pieces of the window wait for the rate limit. */
  readonly isHeld: boolean;
}

/** The snapshot of this region that is being generated or kept. Concurrent transfers share it. */
export interface SnapshotGeneration {
  /** A receiver has refused a piece, which may be unreadable. No new transfer uses the tables. */
  readonly isSuspect?: true;
  /** Of the job that writes the tables; undefined until the memtable is frozen. */
  readonly ticket: Ticket | undefined;
  /** The applied index when the job started. */
  readonly index: LogIndex;
  /** What they hold, once they are made. */
  readonly made: SnapshotHead | undefined;
  /** Set if they are not on the disk, and are built from this job when they are sent. */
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
  /** The write that the last piece waits for, and to which store its answer goes. */
  readonly writing: { readonly ticket: Ticket; readonly to: StoreId } | undefined;
  /** Everything is here, checked and durable. */
  readonly complete: boolean;
}

/** What is known of damage to a replica's data. The replica serves nobody until it is replaced. */
export interface Damaged {
  readonly file: FileName;
  readonly offset: number;
  /** A sentence for people. */
  readonly detail: string;
  /** Wall clock when it was found, in milliseconds of the Unix epoch. */
  readonly sinceMs: number;
}

/** A replica that nobody waits for yet. */
export const newReplica = (
  known: Pick<Replica, "region" | "peer" | "raft" | "applied" | "appliedTerm" | "configuration">,
): Replica => ({
  region: known.region,
  peer: known.peer,
  raft: known.raft,
  applied: known.applied,
  appliedTerm: known.appliedTerm,
  configuration: known.configuration,
  pending: NONE,
  reads: NONE,
  outgoing: NONE,
  generation: undefined,
  incoming: undefined,
  damaged: undefined,
  splitAt: 0 as LogIndex,
  merge: undefined,
  mergedAt: 0 as LogIndex,
  flushed: 0 as LogIndex,
  acquaintances: NONE,
  reportedAt: Number.NEGATIVE_INFINITY,
  reportedPending: 0,
});

export const regionId = (replica: Replica): RegionId => idOf(replica.region);

/**
 * On the hot path of every message: written out in full, as a chain of spreads costs ten times
 * more.
 */
export function withRaft(replica: Replica, raft: RaftState): Replica {
  return {
    region: replica.region,
    peer: replica.peer,
    raft,
    applied: replica.applied,
    appliedTerm: replica.appliedTerm,
    configuration: replica.configuration,
    pending: replica.pending,
    reads: replica.reads,
    outgoing: replica.outgoing,
    generation: replica.generation,
    incoming: replica.incoming,
    damaged: replica.damaged,
    splitAt: replica.splitAt,
    merge: replica.merge,
    mergedAt: replica.mergedAt,
    flushed: replica.flushed,
    acquaintances: replica.acquaintances,
    reportedAt: replica.reportedAt,
    reportedPending: replica.reportedPending,
  };
}

/** The replica after an entry, and who still waits. Written out for the same reason. */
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
    pending,
    reads: replica.reads,
    outgoing: replica.outgoing,
    generation: replica.generation,
    incoming: replica.incoming,
    damaged: replica.damaged,
    splitAt: replica.splitAt,
    merge: replica.merge,
    mergedAt: replica.mergedAt,
    flushed: replica.flushed,
    acquaintances: replica.acquaintances,
    reportedAt: replica.reportedAt,
    reportedPending: replica.reportedPending,
  };
}

/** The replica with some fields changed. The second copy restores the one hidden class. */
export function withReplica(replica: Replica, change: Partial<Replica>): Replica {
  const changed = { ...replica, ...change };
  return withRaft(changed, changed.raft);
}

/** So many peers are remembered that the descriptor does not name. */
const MOST_ACQUAINTANCES = 8;

/** Remembers where `peers` live, which the descriptor does not name (yet). */
export function acquaint(replica: Replica, peers: readonly Peer[]): Replica {
  const others = replica.acquaintances.filter(({ id }) => !peers.some((peer) => peer.id === id));
  const acquaintances = [...others, ...peers].slice(-MOST_ACQUAINTANCES);
  return withReplica(replica, { acquaintances });
}

/** The store of a peer this replica knows, from the descriptor or because it wrote to this one. */
export function storeOf(replica: Replica, peer: PeerId): StoreId | undefined {
  const known =
    peerById(replica.region, peer) ?? replica.acquaintances.find((other) => other.id === peer);
  return known === undefined ? undefined : storeIdOf(known);
}
