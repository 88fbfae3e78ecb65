/** The leader's scheduling state. It is soft: a new leader rebuilds it from heartbeats. */
import { EMPTY_KEY } from "../../base/bytes.ts";
import * as idMap from "../../base/id-map.ts";
import * as tree from "../../base/tree.ts";
import type { PlacementEffect } from "../types.ts";
import type { CheckerState } from "./checkers/state.ts";
import type { ClusterContext, ViewState } from "./cluster/view.ts";
import type { FilterState } from "./filters/filters.ts";
import type { HotCacheState } from "./hot-cache.ts";
import type { JobState } from "./jobs/state.ts";
import type { OperatorState } from "./operators/state.ts";
import type { TimerState } from "./timers.ts";

export interface Scheduling
  extends
    TimerState,
    ViewState,
    OperatorState,
    FilterState,
    HotCacheState,
    CheckerState,
    JobState {}

export interface ScheduleContext extends ClusterContext {
  readonly effects: PlacementEffect[];
  /** A `draftScheduling`. Only the module that owns a field assigns it. */
  readonly scheduling: Scheduling;
}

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

/** A copy whose fields a step may assign. Written out in full, because every request makes one. */
export const draftScheduling = (state: Scheduling): Scheduling => ({
  view: state.view,
  running: state.running,
  finished: state.finished,
  runningCounts: state.runningCounts,
  totals: state.totals,
  activity: state.activity,
  hot: state.hot,
  slowStore: state.slowStore,
  scattered: state.scattered,
  splitJobs: state.splitJobs,
  bulkJobs: state.bulkJobs,
  splits: state.splits,
  cursors: state.cursors,
  patrolKey: state.patrolKey,
  timers: state.timers,
});

/** `before` itself if the step has assigned nothing. */
export const finishScheduling = (before: Scheduling, draft: Scheduling): Scheduling =>
  draft.view === before.view &&
  draft.running === before.running &&
  draft.finished === before.finished &&
  draft.runningCounts === before.runningCounts &&
  draft.totals === before.totals &&
  draft.activity === before.activity &&
  draft.hot === before.hot &&
  draft.slowStore === before.slowStore &&
  draft.scattered === before.scattered &&
  draft.splitJobs === before.splitJobs &&
  draft.bulkJobs === before.bulkJobs &&
  draft.splits === before.splits &&
  draft.cursors === before.cursors &&
  draft.patrolKey === before.patrolKey &&
  draft.timers === before.timers
    ? before
    : draft;
