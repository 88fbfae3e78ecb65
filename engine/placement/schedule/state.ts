/** The leader's scheduling state. It is soft: a new leader rebuilds it from heartbeats. */
import { EMPTY_KEY, type Key } from "../../base/bytes.ts";
import type { LogEffect } from "../../base/log.ts";
import * as idMap from "../../base/id-map.ts";
import type { IdMap } from "../../base/id-map.ts";
import * as tree from "../../base/tree.ts";
import type { Tree } from "../../base/tree.ts";
import type { CallContext } from "../calls/answer.ts";
import type { ClusterView } from "./cluster-view.ts";
import type { HotState } from "./hot-cache.ts";
import type { Influence, Operator, OperatorKind } from "./operator.ts";
import type { SplitJob } from "./split-jobs.ts";
import type { Leadership } from "../leadership.ts";
import type { BulkJob } from "./bulk-jobs.ts";

export interface Scheduling {
  /** Derived from the catalog and the stores' heartbeats; read it with `viewOf`. */
  readonly view: ClusterView | undefined;
  /** By region. */
  readonly running: IdMap<Operator>;
  /** Finished operators by region, in two generations. The older one is dropped whole. */
  readonly finished: readonly [newer: Tree<Operator>, older: Tree<Operator>];
  readonly runningCounts: Readonly<Record<OperatorKind, number>>;
  /** Finished operators by `description/status`. */
  readonly totals: Tree<number>;
  /** By store. */
  readonly activity: IdMap<StoreActivity>;
  readonly hot: HotState;
  /** The store whose leaders `evict-slow-store-scheduler` moves away; 0 for none. */
  readonly slowStore: number;
  /** By group, least recently used first: what scattering has placed on each store. */
  readonly scattered: ReadonlyMap<string, Tree<ScatterCount>>;
  readonly splitJobs: readonly SplitJob[];
  readonly bulkJobs: readonly BulkJob[];
  /** By region: the monotonic time from which `split-merge-interval` counts. */
  readonly splits: IdMap<{ readonly region: number; readonly atMs: number }>;
  /** Where bounded scans continue, by the name of the scan. */
  readonly cursors: Tree<number>;
  /** The start key at which the patrol continues. */
  readonly patrolKey: Key;
  /** Monotonic deadlines of periodic work, by name. */
  readonly timers: Tree<number>;
}

/** The pending influence of all running operators on a store, and its token buckets. */
export interface StoreActivity extends Omit<Influence, "store"> {
  /** The monotonic time from which the store limit allows the next addition or removal. */
  readonly addAtMs: number;
  readonly removeAtMs: number;
  /** Regions that the store leads and is to send a heartbeat for, because an order waits. */
  readonly toReport: readonly number[];
}

export interface ScatterCount {
  readonly peers: number;
  readonly leaders: number;
}

const IDLE: StoreActivity = {
  size: 0,
  leaders: 0,
  leaderSize: 0,
  snapshots: 0,
  addAtMs: Number.NEGATIVE_INFINITY,
  removeAtMs: Number.NEGATIVE_INFINITY,
  toReport: [],
};

export const initialScheduling = (): Scheduling => ({
  view: undefined,
  running: idMap.empty(),
  finished: [tree.empty(), tree.empty()],
  runningCounts: {
    admin: 0,
    replica: 0,
    region: 0,
    leader: 0,
    "hot-region": 0,
    merge: 0,
    split: 0,
  },
  totals: tree.empty(),
  activity: idMap.empty(),
  hot: { regions: tree.empty(), stores: tree.empty(), loads: new Map(), minLoad: 0 },
  slowStore: 0,
  scattered: new Map(),
  splitJobs: [],
  bulkJobs: [],
  splits: idMap.empty(),
  cursors: tree.empty(),
  patrolKey: EMPTY_KEY,
  timers: tree.empty(),
});

/** Written out in full, because it runs several times for each heartbeat with an operator. */
export function updateScheduling(context: CallContext, changes: Partial<Scheduling>): void {
  const old = context.leadership.scheduling;
  const scheduling: Scheduling = {
    view: changes.view ?? old.view,
    running: changes.running ?? old.running,
    finished: changes.finished ?? old.finished,
    runningCounts: changes.runningCounts ?? old.runningCounts,
    totals: changes.totals ?? old.totals,
    activity: changes.activity ?? old.activity,
    hot: changes.hot ?? old.hot,
    slowStore: changes.slowStore ?? old.slowStore,
    scattered: changes.scattered ?? old.scattered,
    splitJobs: changes.splitJobs ?? old.splitJobs,
    bulkJobs: changes.bulkJobs ?? old.bulkJobs,
    splits: changes.splits ?? old.splits,
    cursors: changes.cursors ?? old.cursors,
    patrolKey: changes.patrolKey ?? old.patrolKey,
    timers: changes.timers ?? old.timers,
  };
  context.leadership = withScheduling(context.leadership, scheduling);
}

function withScheduling(leadership: Leadership, scheduling: Scheduling): Leadership {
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
    drawing: leadership.drawing,
    unrecorded: leadership.unrecorded,
    recording: leadership.recording,
    waiters: leadership.waiters,
    held: leadership.held,
  };
}

export const activityOf = (context: CallContext, store: number): StoreActivity =>
  idMap.get(context.leadership.scheduling.activity, store) ?? IDLE;

export function updateActivity(
  context: CallContext,
  store: number,
  changes: Partial<StoreActivity>,
): void {
  const old = activityOf(context, store);
  const activity = idMap.set(context.leadership.scheduling.activity, store, {
    size: changes.size ?? old.size,
    leaders: changes.leaders ?? old.leaders,
    leaderSize: changes.leaderSize ?? old.leaderSize,
    snapshots: changes.snapshots ?? old.snapshots,
    addAtMs: changes.addAtMs ?? old.addAtMs,
    removeAtMs: changes.removeAtMs ?? old.removeAtMs,
    toReport: changes.toReport ?? old.toReport,
  });
  updateScheduling(context, { activity });
}

export function isDue({ leadership, now }: CallContext, timer: string): boolean {
  const atMs = tree.get(leadership.scheduling.timers, timer as Key);
  return atMs === undefined || now.monotonicMs >= atMs;
}

export function setTimer(context: CallContext, timer: string, afterMs: number): void {
  const { timers } = context.leadership.scheduling;
  updateScheduling(context, {
    timers: tree.set(timers, timer as Key, context.now.monotonicMs + afterMs),
  });
}

/**
 * Visits up to `limit` values of `source` from where the scan `name` last stopped, or until `visit`
 * returns true. Returns whether the scan has reached the end; it then starts again.
 */
export function continueScan<V>(
  context: CallContext,
  name: string,
  source: IdMap<V>,
  limit: number,
  visit: (value: V) => boolean,
): boolean {
  let left = limit;
  const from = tree.get(context.leadership.scheduling.cursors, name as Key) ?? 0;
  const next = idMap.findId(source, from, (value) => {
    if (left === 0) return true;
    left = visit(value) ? 0 : left - 1;
    return false;
  });
  const { cursors } = context.leadership.scheduling;
  updateScheduling(context, {
    cursors:
      next === undefined ? tree.remove(cursors, name as Key) : tree.set(cursors, name as Key, next),
  });
  return next === undefined;
}

export function log(
  context: CallContext,
  level: LogEffect["level"],
  message: string,
  fields: LogEffect["fields"],
): void {
  context.effects.push({ type: "log", level, message, fields });
}

const WARNING_INTERVAL_MS = 60_000;

/** Logs `message` at most once a minute. It must be a constant, because it names a timer. */
export function warnRarely(
  context: CallContext,
  message: string,
  fields: LogEffect["fields"],
): void {
  if (!isDue(context, message)) return;
  setTimer(context, message, WARNING_INTERVAL_MS);
  log(context, "warn", message, fields);
}
