/** The bounded choice of stores and regions that a scheduler looks at in one round. */
import * as idMap from "../../../base/id-map.ts";
import { byId, type RegionInfo, regionsOn } from "../../catalog/registry.ts";
import { sample } from "../choice.ts";
import { type StoreInfo, viewOf, type ClusterContext, type ViewState } from "../cluster/view.ts";
import type { FilterState } from "../filters/filters.ts";
import { isSchedulable } from "../filters/moves.ts";
import type { HotCacheState } from "../hot-cache.ts";
import type { OperatorState } from "../operators/state.ts";
import { continueScan, type TimerState } from "../timers.ts";

/** Schedulers keep no state of their own: they start operators. */
export interface SchedulerContext extends ClusterContext {
  readonly scheduling: TimerState & ViewState & OperatorState & FilterState & HotCacheState;
}

export interface Ranked {
  readonly store: StoreInfo;
  readonly score: number;
}

/** Scores that differ by less than this fraction count as equal. */
export const SCORE_TOLERANCE = 0.02;

/** The stores that are up and have reported to this leader, highest score first. */
export function rankStores(
  context: SchedulerContext,
  scoreOf: (store: StoreInfo) => number,
): readonly Ranked[] {
  const ranked: Ranked[] = [];
  for (const store of viewOf(context).stores.values()) {
    if (store.health === "up" && idMap.get(context.leadership.lastContact, store.id) !== undefined)
      ranked.push({ store, score: scoreOf(store) });
  }
  return ranked.sort((a, b) => b.score - a.score);
}

/** The first `count` items and a sample of the rest, so that stuck stores do not starve others. */
export const shortlist = <T>(
  context: SchedulerContext,
  items: readonly T[],
  count: number,
): readonly T[] => [
  ...items.slice(0, count),
  ...sample(items.slice(count), count, context.now.monotonicMs),
];

/** The schedulable ones among the next `count` regions of a store, round robin for each `scan`. */
export function nextRegions(
  context: SchedulerContext,
  scan: string,
  store: number,
  count: number,
): readonly RegionInfo[] {
  const { registry } = context.leadership;
  const found: RegionInfo[] = [];
  continueScan(context, `${scan}/${store}`, regionsOn(registry, store), count, (id) => {
    const info = byId(registry, id);
    if (info !== undefined && isSchedulable(context, info)) found.push(info);
    return false;
  });
  return found;
}
