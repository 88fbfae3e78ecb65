/** The state of one member of the placement driver. */
import { LogIndex, type PeerId, RegionId, Term, Ticket } from "../base/ids.ts";
import { type Wire } from "../base/wire.ts";
import { type Delays } from "../raft/delays.ts";
import type { RejectionLog } from "../raft/rejections.ts";
import { type Promises } from "../raft/promise.ts";
import type { RaftState } from "../raft/state.ts";
import type { StorageState } from "../storage/state.ts";
import { type Catalog } from "./catalog/catalog.ts";
import { type MemberPeer } from "./catalog/peers.ts";
import { type PlacementConfig } from "./config.ts";
import type { Leadership } from "./leadership.ts";
import type { Snapshots } from "./snapshot-state.ts";
import { type Watching } from "./watch-state.ts";
import { type Problems } from "../base/problems.ts";
import type { Discovery } from "./discovery-state.ts";

/** The driver's own Raft group. */
export const GROUP: RegionId = RegionId(0);

/** A position of the log. */
export interface Position {
  readonly index: LogIndex;
  readonly term: Term;
}

/** A write of the Raft group that is under way. */
export interface PendingWrite {
  /** Storage's name for it. */
  readonly ticket: Ticket;
  /** Raft's. */
  readonly raftTicket: Ticket;
  /** Set where the write replaces everything by a snapshot: what holds once it is durable. */
  readonly restored: { readonly catalog: Catalog; readonly at: Position } | undefined;
}

/** The two numbers of a directory, of 32 bits each. */
export type DirectoryNumbers = Pick<PlacementState, "directory" | "founder">;

/** What is under way while a member has no peer in the group (`joining.ts`). */
export interface Joining {
  /** When the member was started, and when it asks the others again, on the monotonic clock. */
  readonly sinceMs: number;
  readonly askAtMs: number;
  /** The first member: who has promised to found the cluster with it, and in which directory. */
  readonly promises: ReadonlyMap<PeerId, number>;
  /** What is being written, and is to be done when it is durable. */
  readonly writing:
    | ({ readonly type: "number"; readonly ticket: Ticket } & DirectoryNumbers)
    | { readonly type: "founding"; readonly ticket: Ticket; readonly peers: readonly MemberPeer[] }
    | undefined;
  /** Everything up to this ticket is durable. */
  readonly durable: Ticket;
  /** What the operator was last told. */
  readonly complaint: string;
}

export interface PlacementState {
  readonly config: PlacementConfig;
  /** Scratch space for encoding; holds nothing from one call to the next. */
  readonly wire: Wire;
  /** Whether what was recovered is durable. Before that the member takes no part. */
  readonly opened: boolean;
  /** Set for good when the disk has failed. */
  readonly stopped: boolean;
  readonly raft: RaftState;
  readonly storage: StorageState;
  /** The random number of the member's directory; 0 where it has none (`MemberPeer`). */
  readonly directory: number;
  /**
   * The number of the directory with whose member this member has promised to found the cluster.
   */
  readonly founder: number;
  /** Set while this member has no peer in the group: then `raft` stands still. */
  readonly joining: Joining | undefined;
  /** The last ticket given to storage. */
  readonly ticket: Ticket;
  readonly writes: readonly PendingWrite[];
  /** The replicated state as of `applied`. */
  readonly catalog: Catalog;
  readonly applied: Position;
  /** Whether a checkpoint is being written. */
  readonly checkpointing: boolean;
  /** Where the last checkpoint stands that was begun. */
  readonly checkpoint: LogIndex;
  /**
   * The last checkpoint but one that is durable: the log is kept from there, for members that lag a
   * little.
   */
  readonly kept: Position | undefined;
  /** When it was last said that the disk refuses writes, on the monotonic clock. */
  readonly complainedAt: number;
  readonly problems: Problems;
  readonly rejections: RejectionLog;
  readonly tickedAt: number | undefined;
  readonly delays: Delays;
  /** A member stores no length: no lease of PD needs more than the default promise. */
  readonly promises: Promises;
  /** The last feature level that each member announced. Updated only while the level can rise. */
  readonly memberLevels: ReadonlyMap<PeerId, { readonly supported: number; readonly atMs: number }>;
  readonly watching: Watching;
  readonly snapshots: Snapshots;
  readonly discovery: Discovery;
  /** See `admin/removals.ts`. Deadlines are on the monotonic clock. */
  readonly awaitedRemovals: readonly {
    readonly ticket: Ticket;
    readonly member: PeerId;
    readonly deadlineMs: number;
  }[];
  /** Undefined while this member does not lead. */
  readonly leadership: Leadership | undefined;
}
