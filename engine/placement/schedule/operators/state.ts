/** The operators that run and have finished, and what they will change on each store. */
import { assert } from "../../../base/assert.ts";
import * as idMap from "../../../base/id-map.ts";
import type { IdMap } from "../../../base/id-map.ts";
import type { Tree } from "../../../base/tree.ts";
import type { ClusterContext, ViewState } from "../cluster/view.ts";
import type { Draft } from "../context.ts";
import type { Influence, Operator, OperatorKind } from "./operator.ts";

export interface OperatorState {
  /** The running operator of each region. */
  readonly running: IdMap<Operator>;
  /** Finished operators by region, in two generations. The older one is dropped whole. */
  readonly finished: readonly [newer: Tree<Operator>, older: Tree<Operator>];
  readonly runningCounts: Readonly<Record<OperatorKind, number>>;
  /** Finished operators by `description/status`. */
  readonly totals: Tree<number>;
  /** The activity of each store. */
  readonly activity: IdMap<StoreActivity>;
}

export interface OperatorContext extends ClusterContext {
  readonly scheduling: ViewState & Draft<OperatorState>;
}

/** The pending influence of all running operators on a store, and its token buckets. */
export interface StoreActivity extends Omit<Influence, "store"> {
  /** The monotonic time from which the store limit allows the next addition or removal. */
  readonly addAtMs: number;
  readonly removeAtMs: number;
  /** Regions that the store leads and is to send a heartbeat for, because an order waits. */
  readonly toReport: readonly number[];
}

const IDLE: StoreActivity = {
  size: 0,
  leaders: 0,
  leaderSize: 0,
  snapshots: 0,
  snapshotSize: 0,
  addAtMs: Number.NEGATIVE_INFINITY,
  removeAtMs: Number.NEGATIVE_INFINITY,
  toReport: [],
};

export const activityOf = (context: OperatorContext, store: number): StoreActivity =>
  idMap.get(context.scheduling.activity, store) ?? IDLE;

export function updateActivity(
  context: OperatorContext,
  store: number,
  changes: Partial<StoreActivity>,
): void {
  const old = activityOf(context, store);
  assert((changes.snapshots ?? 0) >= 0, "a store awaits no negative number of snapshots");
  const activity = idMap.set(context.scheduling.activity, store, {
    size: changes.size ?? old.size,
    leaders: changes.leaders ?? old.leaders,
    leaderSize: changes.leaderSize ?? old.leaderSize,
    snapshots: changes.snapshots ?? old.snapshots,
    snapshotSize: changes.snapshotSize ?? old.snapshotSize,
    addAtMs: changes.addAtMs ?? old.addAtMs,
    removeAtMs: changes.removeAtMs ?? old.removeAtMs,
    toReport: changes.toReport ?? old.toReport,
  });
  context.scheduling.activity = activity;
}
