/**
 * The state that a member holds in memory only while it leads: timestamps, reserved ids, the
 * reports of stores and regions, and waiting calls. It is created on winning leadership and dropped
 * whole on losing it, so nothing carries over to a later term.
 */
import { assert } from "../base/assert.ts";
import type { LogIndex, PeerId, Term, Ticket } from "../base/ids.ts";
import type { Now } from "../base/time.ts";
import * as idMap from "../base/id-map.ts";
import type { IdMap } from "../base/id-map.ts";
import * as tree from "../base/tree.ts";
import type { Tree } from "../base/tree.ts";
import { type Queue, queueOf } from "../base/queue.ts";
import type { LoadReport, StoreStats } from "../protocol/gen/pdpb.ts";
import type { RecoveryRound } from "./catalog/recovery-state.ts";
import type { PlacementCall } from "./types.ts";
import type { Catalog } from "./catalog/catalog.ts";
import { initialScheduling, type Scheduling } from "./schedule/state.ts";
import type { Growth } from "./catalog/policy-size.ts";
import { begin, type Oracle } from "./oracle/oracle.ts";
import { type AgreedNow, firstEstimate } from "./oracle/time-estimate.ts";
import type { Registry, RegionInfo } from "./catalog/registry.ts";
import type { GroupUsage } from "./token-bucket.ts";
import { type Origin, originOf } from "./catalog/origin.ts";

/** This leader may allocate the ids in [next, end). */
export interface ReservedIds {
  readonly next: number;
  readonly end: number;
  /** How many a call is waiting for; 0 for none. */
  readonly wanted: number;
  /** Whether a reservation has been proposed and not yet applied. */
  readonly asked: boolean;
  /** How many ids the next reservation leaves unused (`catalog/origin.ts`). */
  readonly skip: number;
}

/** The last heartbeat of a store. */
export interface LastContact {
  /** The monotonic clock at that time. */
  readonly atMs: number;
  readonly stats: StoreStats;
  readonly directoryMark?: number;
  readonly problems?: readonly string[];
  readonly load?: LoadReport | undefined;
}

/** What is to be done when the entry at `index` is applied. */
export interface Waiter {
  readonly index: LogIndex;
  readonly purpose: Purpose;
}

export type Purpose =
  | { readonly type: "call"; readonly ticket: Ticket; readonly call: PlacementCall }
  | {
      readonly type: "admin";
      readonly ticket: Ticket;
      /** Set if the command changes the policy. */
      readonly growth?: Growth;
      /** The member that the command removes. */
      readonly removes?: PeerId;
    }
  | { readonly type: "burial" }
  | { readonly type: "recovery" }
  | { readonly type: "marks" }
  /** Region labels or GC barriers have expired. */
  | { readonly type: "expiry" }
  | { readonly type: "client_gc" }
  | { readonly type: "lease_expiry" }
  | { readonly type: "pre_alloc" }
  /** A directory replaces a lost one. */
  | { readonly type: "membership" }
  | { readonly type: "level" }
  | { readonly type: "cluster" }
  | { readonly type: "window"; readonly end: number }
  | { readonly type: "ids" }
  | { readonly type: "regions"; readonly ids: readonly number[] };

/** A call that the leader cannot answer yet. */
export interface Held {
  readonly ticket: Ticket;
  readonly call: PlacementCall;
  readonly sinceMs: number;
  /** The commit index when the call was first put off under the lease. */
  readonly readIndex?: LogIndex;
}

/** When etcd leases expire, on the monotonic clock. */
export interface LeaseTimers {
  /** The deadlines, by the lease's serial. */
  readonly deadlines: Tree<number>;
  readonly nextCheckMs: number;
}

export interface AccessPoll {
  readonly atMs: number;
  readonly revision: number;
  readonly enforces: boolean;
}

export interface Leadership {
  readonly term: Term;
  /**
   * The monotonic time of the election. It counts as the last contact of stores that have not
   * reported since.
   */
  readonly sinceMs: number;
  /**
   * Whether an entry of this term is applied, so that the catalog holds all that was ever
   * committed, and the clocks of a majority are known.
   */
  readonly ready: boolean;
  readonly origin: Origin;
  readonly oracle: Oracle;
  readonly ids: ReservedIds;
  readonly registry: Registry;
  readonly scheduling: Scheduling;
  readonly leaseTimers: LeaseTimers;
  readonly recovery: RecoveryRound | undefined;
  /** The usage, by the key of the resource group. */
  readonly groupUsage: Tree<GroupUsage>;
  /** The last contact with each store. */
  readonly lastContact: IdMap<LastContact>;
  /** By store: its reported minimum resolved ts. */
  readonly resolved: Tree<bigint>;
  /** By store: its last request for the access policy. */
  readonly accessPolls: IdMap<AccessPoll>;
  /** Whether a cluster id has been proposed and not yet applied. */
  readonly drawing: boolean;
  /** Regions of which the registry knows more than the catalog. */
  readonly unrecorded: Tree<number>;
  /** Whether some of them have been proposed and not yet applied. */
  readonly recording: boolean;
  /** The waiters, in ascending order of index. */
  readonly waiters: readonly Waiter[];
  /** The queue is in order of arrival. */
  readonly held: Queue<Held>;
}

/** The state of a new leader, which answers no call until it is `ready`. */
export function win(term: Term, catalog: Catalog, now: Now): Leadership {
  return {
    term,
    sinceMs: now.monotonicMs,
    ready: false,
    origin: originOf(catalog, catalog.windowEnd, 0),
    oracle: begin(catalog.windowEnd, firstEstimate(catalog, now)),
    ids: { next: 0, end: 0, wanted: 0, asked: false, skip: 0 },
    registry: catalog.regions,
    scheduling: initialScheduling(),
    leaseTimers: { deadlines: tree.empty(), nextCheckMs: 0 },
    recovery: undefined,
    groupUsage: tree.empty(),
    lastContact: idMap.empty(),
    resolved: tree.empty(),
    accessPolls: idMap.empty(),
    drawing: false,
    unrecorded: tree.empty(),
    recording: false,
    waiters: [],
    held: queueOf(),
  };
}

/** The leadership once an entry of its own term is applied: only now the catalog is complete. */
export function makeReady(
  leadership: Leadership,
  catalog: Catalog,
  now: AgreedNow,
  windowMs: number,
): Leadership {
  assert(!leadership.ready, "a leadership becomes ready once");
  const oracle = begin(catalog.windowEnd, firstEstimate(catalog, now));
  const origin = originOf(
    catalog,
    oracle.allocator.physical,
    Math.max(windowMs, catalog.windowLengthMs),
  );
  return {
    ...leadership,
    ready: true,
    origin,
    oracle,
    ids: { ...leadership.ids, skip: origin.skippedIds },
    registry: catalog.regions,
  };
}

/**
 * Runs for every timestamp request. Like the next function it lists all fields, because a spread
 * costs ten times as much.
 */
export function withHeld(leadership: Leadership, held: Queue<Held>): Leadership {
  return {
    term: leadership.term,
    sinceMs: leadership.sinceMs,
    ready: leadership.ready,
    origin: leadership.origin,
    oracle: leadership.oracle,
    ids: leadership.ids,
    registry: leadership.registry,
    scheduling: leadership.scheduling,
    leaseTimers: leadership.leaseTimers,
    recovery: leadership.recovery,
    groupUsage: leadership.groupUsage,
    lastContact: leadership.lastContact,
    resolved: leadership.resolved,
    accessPolls: leadership.accessPolls,
    drawing: leadership.drawing,
    unrecorded: leadership.unrecorded,
    recording: leadership.recording,
    waiters: leadership.waiters,
    held,
  };
}

export function withScheduling(leadership: Leadership, scheduling: Scheduling): Leadership {
  if (scheduling === leadership.scheduling) return leadership;
  return {
    term: leadership.term,
    sinceMs: leadership.sinceMs,
    ready: leadership.ready,
    origin: leadership.origin,
    oracle: leadership.oracle,
    ids: leadership.ids,
    registry: leadership.registry,
    scheduling,
    leaseTimers: leadership.leaseTimers,
    recovery: leadership.recovery,
    groupUsage: leadership.groupUsage,
    lastContact: leadership.lastContact,
    resolved: leadership.resolved,
    accessPolls: leadership.accessPolls,
    drawing: leadership.drawing,
    unrecorded: leadership.unrecorded,
    recording: leadership.recording,
    waiters: leadership.waiters,
    held: leadership.held,
  };
}

/** Returns a copy with a new state of the oracle. */
export function withOracle(leadership: Leadership, oracle: Oracle): Leadership {
  if (oracle === leadership.oracle) return leadership;
  return {
    term: leadership.term,
    sinceMs: leadership.sinceMs,
    ready: leadership.ready,
    origin: leadership.origin,
    oracle,
    ids: leadership.ids,
    registry: leadership.registry,
    scheduling: leadership.scheduling,
    leaseTimers: leadership.leaseTimers,
    recovery: leadership.recovery,
    groupUsage: leadership.groupUsage,
    lastContact: leadership.lastContact,
    resolved: leadership.resolved,
    accessPolls: leadership.accessPolls,
    drawing: leadership.drawing,
    unrecorded: leadership.unrecorded,
    recording: leadership.recording,
    waiters: leadership.waiters,
    held: leadership.held,
  };
}

/** The first of `count` fresh ids, or undefined where more have to be reserved first. */
export function takeIds(
  leadership: Leadership,
  count: number,
): { readonly leadership: Leadership; readonly first: number | undefined } {
  assert(count > 0, "ids are taken one or more at a time");
  const { ids } = leadership;
  if (ids.end - ids.next < count) {
    const wanted = Math.max(ids.wanted, count);
    return { leadership: { ...leadership, ids: { ...ids, wanted } }, first: undefined };
  }
  const taken = { ...ids, next: ids.next + count };
  return { leadership: { ...leadership, ids: taken }, first: ids.next };
}

/** Adds the reserved ids [first, first + count), which adjoin the rest of the last reservation. */
export function withIds(leadership: Leadership, first: number, count: number): Leadership {
  const { next, end, skip } = leadership.ids;
  // No other member reserves ids during this term.
  assert(end === 0 || end === first, "the reservations of one leadership follow each other");
  const ids = {
    next: end === 0 ? first + skip : next,
    end: first + count,
    wanted: 0,
    asked: false,
    skip: 0,
  };
  return { ...leadership, ids };
}

/** Whether the catalog lacks what `info` says of its region's range or peers. */
export function isUnrecorded(recorded: RegionInfo | undefined, info: RegionInfo): boolean {
  const known = recorded?.region.regionEpoch;
  const { regionEpoch } = info.region;
  return (
    known === undefined ||
    known.version !== regionEpoch?.version ||
    known.confVer !== regionEpoch.confVer
  );
}

/** One id, for a context that scheduling works in. */
export function takeId(context: { leadership: Leadership }): number | undefined {
  const { leadership, first } = takeIds(context.leadership, 1);
  context.leadership = leadership;
  return first;
}
