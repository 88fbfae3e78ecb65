/** The state of the change feed (docs/design/backups.md#the-change-feed). None of it is durable. */
import type { Key } from "../../base/bytes.ts";
import * as idMap from "../../base/id-map.ts";
import type { IdMap } from "../../base/id-map.ts";
import type { LogIndex, RegionId, StoreId, Term, Ticket } from "../../base/ids.ts";
import type { IntervalTree } from "../../base/interval-tree.ts";
import type { Queue } from "../../base/queue.ts";
import type { KeyRange } from "../../base/range.ts";
import { type Timestamp, ZERO_TIMESTAMP } from "../../base/timestamp.ts";
import * as tree from "../../base/tree.ts";
import type { Tree } from "../../base/tree.ts";
import type { ChangeDataRequest, Event, Event_Row } from "../../protocol/gen/cdcpb.ts";
import type { FeedCall } from "../../protocol/services.ts";
import type { TombstoneRuns } from "../../storage/read-budget.ts";

export interface Feeds {
  /** The streams, by ticket. */
  readonly streams: IdMap<FeedStream>;
  /** The regions that have subscriptions. */
  readonly regions: IdMap<RegionFeed>;
  /** By `STREAM/REQUEST/REGION`, as clients name them. */
  readonly names: Tree<SubscriptionRef>;
  /** The subscriptions in `names` that are not idle. */
  readonly activeNames: Tree<SubscriptionRef>;
  /** Sums over all subscriptions. */
  readonly count: number;
  readonly scans: number;
  readonly bytes: number;
  /** True if a stream has something that does not wait for the next tick, as live rows do. */
  readonly isUrgent: boolean;
  /** The streams that send in this step, even if the others wait for the tick. */
  readonly urgentStreams: IdMap<Ticket>;
  /** The stream that was served last. */
  readonly served: Ticket;
  readonly round: Round;
  readonly requested: RequestedRounds;
}

/** A write visits only the subscriptions of its keys, and a round only those that are not idle. */
export interface RegionFeed {
  readonly region: RegionId;
  readonly byId: IdMap<Subscription>;
  readonly byRange: IntervalTree;
  /** The ids of those that are not idle. */
  readonly active: IdMap<Ticket>;
  /** By stream: how many are idle. */
  readonly idle: IdMap<{ readonly stream: Ticket; readonly count: number }>;
  /** For the whole region. Undefined once its index is applied. */
  readonly confirmed: Confirmation | undefined;
  /** The resolved ts of the idle ones. */
  readonly idleTs: Timestamp;
}

/** Once `index` is applied, only tracked locks can still commit at or below `ts`. */
export interface Confirmation {
  readonly index: LogIndex;
  readonly ts: Timestamp;
}

/** Resolves one timestamp in all subscribed regions. */
export interface Round {
  /** Monotonic time. */
  readonly askedAt: number;
  readonly ts: Timestamp;
  /** The region id at which the next tick continues; undefined when all are visited. */
  readonly next: number | undefined;
}

/** The requests of watches, at each stage of a round. The maps are by subscription id. */
export interface RequestedRounds {
  readonly waiting: IdMap<ResolveRequest>;
  /** The requests that wait for PD's timestamp. */
  readonly started: readonly ResolveRequest[];
  /** The same two stages for requests that name no regions, by `STREAM/REQUEST`. */
  readonly waitingWatches: Tree<WatchRequest>;
  readonly startedWatches: Tree<WatchRequest>;
  /** The epochs of support on which the leases of unchanged regions rest, by store. */
  readonly supporters: ReadonlyMap<StoreId, number>;
  /** The requests that wait until their index is applied. */
  readonly confirmed: IdMap<ResolveRequest & Confirmation>;
  /** No round starts before this monotonic time. */
  readonly nextAt: number;
}

export interface ResolveRequest extends SubscriptionRef {
  readonly ts: Timestamp;
}

/** Asks for `ts` in all subscriptions of a request id. */
export interface WatchRequest {
  readonly stream: Ticket;
  readonly requestId: bigint;
  readonly ts: Timestamp;
}

export interface FeedStream {
  readonly ticket: Ticket;
  readonly method: FeedCall["method"];
  /** This follows from the version in the stream's first request. */
  readonly batchesResolvedTs: boolean;
  readonly checksClusterId: boolean;
  /** True if its client can request rounds. */
  readonly sendsResolve: boolean;
  /**
   * True if the next commit or rollback does not wait for the tick. A request for a round sets it
   * again, and so does a tick without rows.
   */
  readonly sendsNextCommit: boolean;
  /** Monotonic time of the message that the client has not accepted yet. */
  readonly blockedAt: number | undefined;
  /** What is sent next, in this order. */
  readonly resolved: ResolvedGroup | undefined;
  /** Events without rows: errors, acknowledgements, and those of idle subscriptions. */
  readonly notices: Queue<Event>;
  readonly ready: Queue<SubscriptionRef>;
}

/** The subscriptions that share one message, the slowest first. */
export interface ResolvedGroup {
  readonly members: readonly Resolved[];
  readonly next: ResolvedGroup | undefined;
}

export interface SubscriptionRef {
  readonly region: RegionId;
  /** Differs among registrations that the client names alike. */
  readonly id: Ticket;
}

export interface Resolved extends SubscriptionRef {
  readonly requestId: bigint;
  readonly ts: Timestamp;
}

export interface Subscription extends SubscriptionRef {
  readonly stream: Ticket;
  readonly request: ChangeDataRequest;
  /** The subscription lasts while the replica leads in this term. */
  readonly term: Term;
  /** Encoded keys within the region. */
  readonly range: KeyRange;
  /**
   * The stored key at which the incremental scan continues; undefined after its end. Keys below it
   * get live rows. The scan will see what happens to the others.
   */
  readonly scanFrom: Key | undefined;
  /** By encoded key: the locks that were sent as `PREWRITE` and have not ended. */
  readonly locks: Tree<TrackedLock>;
  readonly queue: Queue<Item>;
  /** The memory of `locks` and `queue`. */
  readonly bytes: number;
  /** True while it is in the `ready` queue of its stream. */
  readonly isListed: boolean;
  /** The tombstones that an interrupted read of the first item's old value has skipped. */
  readonly skipped: TombstoneRuns | undefined;
  /** The last resolved ts that was queued, or else the checkpoint. */
  readonly resolvedTs: Timestamp;
  readonly confirmed: Confirmation | undefined;
  /** An idle subscription has no locks and nothing to send, and shares its region's resolved ts. */
  readonly isIdle: boolean;
}

export interface TrackedLock {
  readonly startTs: Timestamp;
  /** The lock's transaction can commit only above this timestamp. */
  readonly bound: Timestamp;
}

/** `bytes` count towards the quota. */
export type Item = { readonly bytes: number } & (
  | { readonly type: "row"; readonly row: Event_Row; readonly oldValue: OldValueRead | undefined }
  | { readonly type: "resolved"; readonly ts: Timestamp }
);

/** Old values are read when their rows are sent. */
export interface OldValueRead {
  /** Encoded. */
  readonly key: Key;
  readonly readTs: Timestamp;
  /** The row commits above it, so a GC safe point up to it has left the old value. */
  readonly bound: Timestamp;
}

export const NO_FEEDS: Feeds = {
  streams: idMap.empty(),
  regions: idMap.empty(),
  names: tree.empty(),
  activeNames: tree.empty(),
  count: 0,
  scans: 0,
  bytes: 0,
  isUrgent: false,
  urgentStreams: idMap.empty(),
  served: 0 as Ticket,
  round: { askedAt: Number.NEGATIVE_INFINITY, ts: ZERO_TIMESTAMP, next: undefined },
  requested: {
    waiting: idMap.empty(),
    started: [],
    waitingWatches: tree.empty(),
    startedWatches: tree.empty(),
    supporters: new Map(),
    confirmed: idMap.empty(),
    nextAt: Number.NEGATIVE_INFINITY,
  },
};

/** Estimates of the heap that objects take besides their keys and values. */
export const RESOLVED_BYTES = 64;
const ROW_BYTES = 512;
const LOCK_BYTES = 160;

export const bytesOfRow = ({ key, value }: Event_Row): number =>
  ROW_BYTES + 2 * key.length + value.length;

export const bytesOfLock = (key: Key): number => LOCK_BYTES + key.length;
