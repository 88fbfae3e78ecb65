/** What the checkers remember between steps. */
import type { Key } from "../../../base/bytes.ts";
import type { IdMap } from "../../../base/id-map.ts";
import type { ClusterContext, ViewState } from "../cluster/view.ts";
import type { Draft } from "../context.ts";
import type { FilterState } from "../filters/filters.ts";
import type { HotCacheState } from "../hot-cache.ts";
import type { OperatorState } from "../operators/state.ts";
import type { TimerState } from "../timers.ts";

export interface CheckerState {
  /** By region: the monotonic time from which `split-merge-interval` counts. */
  readonly splits: IdMap<{ readonly region: number; readonly atMs: number }>;
  /** The start key at which the patrol continues. */
  readonly patrolKey: Key;
}

export interface CheckerContext extends ClusterContext {
  readonly scheduling: TimerState &
    ViewState &
    OperatorState &
    FilterState &
    HotCacheState &
    Draft<CheckerState>;
}
