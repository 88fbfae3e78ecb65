/** How full a store is, counting the operators that still run. */
import * as idMap from "../../../base/id-map.ts";
import type { StoreStats } from "../../../protocol/gen/pdpb.ts";
import { loadOf } from "../../catalog/registry.ts";
import { type StoreInfo, viewOf } from "../cluster/view.ts";
import { activityOf, type OperatorContext } from "../operators/state.ts";

/** A weight of 0 empties a store. */
const MIN_WEIGHT = 1e-6;

export const statsOf = (context: OperatorContext, store: StoreInfo): StoreStats | undefined =>
  idMap.get(context.leadership.lastContact, store.id)?.stats;

/** The store's region weight times its capacity relative to the mean. */
export function regionShare(context: OperatorContext, store: StoreInfo): number {
  const capacity = statsOf(context, store)?.capacity ?? 0;
  const { meanCapacity } = viewOf(context);
  const relative = capacity > 0 && meanCapacity > 0 ? capacity / meanCapacity : 1;
  return Math.max(store.policy.regionWeight, MIN_WEIGHT) * relative;
}

/** MiB on the store once all running operators have finished and `delta` is added, per share. */
export const regionScore = (context: OperatorContext, store: StoreInfo, delta = 0): number =>
  (loadOf(context.leadership.registry, store.id).size +
    activityOf(context, store.id).size +
    delta) /
  regionShare(context, store);

/** Leaders or their MiB, by `leader-schedule-policy`, likewise. */
export function leaderScore(context: OperatorContext, store: StoreInfo, delta = 0): number {
  const field =
    viewOf(context).settings["leader-schedule-policy"] === "size" ? "leaderSize" : "leaders";
  const amount =
    loadOf(context.leadership.registry, store.id)[field] + activityOf(context, store.id)[field];
  return (amount + delta) / Math.max(store.policy.leaderWeight, MIN_WEIGHT);
}

export const AMPLE_SPACE = 0;

const REDUCED_SPACE = 1;

export const LOW_SPACE = 2;

/**
 * Whether the used fraction of the disk is below `high-space-ratio`, `low-space-ratio` or neither.
 */
export function spaceLevel(context: OperatorContext, store: StoreInfo): number {
  const stats = statsOf(context, store);
  if (stats === undefined || stats.capacity === 0) return AMPLE_SPACE;
  const { settings } = viewOf(context);
  const used = 1 - stats.available / stats.capacity;
  if (used > settings["low-space-ratio"]) return LOW_SPACE;
  return used > settings["high-space-ratio"] ? REDUCED_SPACE : AMPLE_SPACE;
}

/** How full a store is for a checker. */
export const checkerScore = (context: OperatorContext, store: StoreInfo): number =>
  regionScore(context, store, 1);
