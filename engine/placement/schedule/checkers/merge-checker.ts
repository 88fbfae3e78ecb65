/**
 * The merge checker: merges a small region into its smaller neighbour, by a pair of operators.
 * It starts no merge that a split checker or a store would undo. The stores judge what is safe.
 */
import { assert } from "../../../base/assert.ts";
import { EMPTY_KEY, type Key } from "../../../base/bytes.ts";
import * as idMap from "../../../base/id-map.ts";
import { isDecodable, isTopBorder } from "../../../region/borders.ts";
import { overlaps } from "../../../region/descriptor.ts";
import { endsAtStartOf } from "../../../region/merge-state.ts";
import { beforeKey, byId, byKey, type RegionInfo, versionOf } from "../../catalog/registry.ts";
import { checkBoundaries } from "./split-checker.ts";
import type { CheckerContext } from "./state.ts";
import { minBy } from "../choice.ts";
import { viewOf } from "../cluster/view.ts";
import { isDenied, isFull, isHealthy } from "../filters/filters.ts";
import { isSchedulable, movableFit, planMove } from "../filters/moves.ts";
import { statsOf } from "../filters/scores.ts";
import { isHot, isMeasuredHot, movesHotRegions } from "../hot-cache.ts";
import { addOperator, hasRoom, runningOperator, startOperator } from "../operators/controller.ts";
import { arrangementOf, type OperatorPlan } from "../operators/operator.ts";
import { peerOn } from "../operators/order.ts";
import { continueScan } from "../timers.ts";

const MIB = 2 ** 20;
const PRUNED_PER_PATROL = 128;
/** An encoded TiDB key begins with `t`, the table id, and the marker of the first group. */
const TABLE_PREFIX_BYTES = 10;

/** Starts a merge of `source` if it is due, and returns whether it did. */
export function checkMerge(context: CheckerContext, source: RegionInfo): boolean {
  const { settings } = viewOf(context);
  if (source.approximateSize > settings["max-merge-region-size"]) return false;
  if (source.approximateKeys > settings["max-merge-region-keys"]) return false;
  if (!hasRoom(context, "merge")) return false;
  if (!isCandidate(context, source)) return false;
  const { registry } = context.leadership;
  const { startKey, endKey } = source.region;
  const next = endKey === EMPTY_KEY ? undefined : byKey(registry, endKey);
  const previous = settings["enable-one-way-merge"] ? undefined : beforeKey(registry, startKey);
  const targets = [next, previous]
    .filter((target) => target !== undefined)
    .filter((target) => isCandidate(context, target) && fitTogether(context, source, target))
    .filter((target) => !needsFullStore(context, source, target));
  const target = minBy(targets, ({ approximateSize }) => approximateSize);
  if (target === undefined) return false;
  const cause = { description: "merge-region", kind: "merge", priority: "medium" } as const;
  return startMerge(context, source, target, cause) === undefined;
}

/** `operator add merge-region`: ignores size, age and load. Returns why it refuses, if it does. */
export function requestMerge(
  context: CheckerContext,
  sourceId: number,
  targetId: number,
): string | undefined {
  const { leadership } = context;
  const source = byId(leadership.registry, sourceId);
  const target = byId(leadership.registry, targetId);
  if (source === undefined) return `region ${sourceId} not found`;
  if (target === undefined) return `region ${targetId} not found`;
  if (
    !endsAtStartOf(source.region, target.region) &&
    !endsAtStartOf(target.region, source.region)
  ) {
    return `regions ${sourceId} and ${targetId} are not adjacent`;
  }
  for (const info of [source, target]) {
    const { id, isInFlashback } = info.region;
    if (!isHealthy(info))
      return `region ${id} has no leader, or peers that are pending, down or changing roles`;
    if (isInFlashback) return `region ${id} is in a flashback`;
    const plan = runningOperator(context, id)?.plan;
    if (plan?.priority === "urgent")
      return `region ${id} already has the operator ${plan.description}`;
  }
  if (movableFit(context, target) === undefined && !haveSameStores(source, target)) {
    return `region ${targetId} is not fully replicated on stores that are up`;
  }
  if (spreadsRawBoundary(context, source, target)) {
    return "the merged region would have a border that transactional clients cannot decode";
  }
  return startMerge(context, source, target, {
    description: "admin-merge-region",
    kind: "admin",
    priority: "urgent",
  });
}

function startMerge(
  context: CheckerContext,
  source: RegionInfo,
  target: RegionInfo,
  cause: Omit<OperatorPlan, "steps">,
): string | undefined {
  assert(source.region.id !== target.region.id, "a region does not merge into itself");
  const moves = haveSameStores(source, target)
    ? []
    : planMove(context, source, arrangementOf(target));
  if (moves === undefined) return `no store of region ${target.region.id} accepts leaders`;
  const merge = { type: "merge", target: target.region, passive: false } as const;
  const problem = addOperator(context, source, {
    ...cause,
    steps: [...moves, merge],
    partner: target.region.id,
  });
  if (problem !== undefined) return problem;
  startOperator(context, target, {
    ...cause,
    steps: [{ ...merge, passive: true }],
    partner: source.region.id,
  });
  return undefined;
}

const haveSameStores = ({ region: a }: RegionInfo, { region: b }: RegionInfo): boolean =>
  a.peers.length === b.peers.length &&
  a.peers.every(({ storeId }) => b.peers.some((peer) => peer.storeId === storeId));

/** Whether `source` would need a new peer on a full store, which takes no snapshot. */
const needsFullStore = (context: CheckerContext, source: RegionInfo, target: RegionInfo): boolean =>
  target.region.peers.some(({ storeId }) => {
    const store = viewOf(context).stores.get(storeId);
    return store !== undefined && isFull(context, store) && peerOn(source, storeId) === undefined;
  });

function isCandidate(context: CheckerContext, info: RegionInfo): boolean {
  const { leadership, now } = context;
  const { id } = info.region;
  // A new leader of PD does not know when regions were split, so it waits a whole interval.
  const splitMs = idMap.get(context.scheduling.splits, id)?.atMs ?? leadership.sinceMs;
  return (
    info.approximateSize > 0 &&
    now.monotonicMs - splitMs >= viewOf(context).settings["split-merge-interval"] &&
    isSchedulable(context, info) &&
    !isDenied(context, info, "merge_option") &&
    hasLightLoad(context, info) &&
    movableFit(context, info) !== undefined
  );
}

const inOrder = (a: RegionInfo, b: RegionInfo): readonly [RegionInfo, RegionInfo] =>
  a.region.startKey < b.region.startKey ? [a, b] : [b, a];

function fitTogether(context: CheckerContext, source: RegionInfo, target: RegionInfo): boolean {
  const view = viewOf(context);
  const [{ region: left }, { region: right }] = inOrder(source, target);
  const keepsTables =
    view.settings["key-type"] === "table" && !view.settings["enable-cross-table-merge"];
  if (keepsTables && tableOf(left.startKey) !== tableOf(right.startKey)) return false;
  // The next scan would split it off again, and each change outdates the routes that clients keep.
  if (isTopBorder(right.startKey)) return false;
  const merged = { ...target, region: { ...left, endKey: right.endKey } };
  return (
    checkBoundaries(view, merged) === undefined &&
    !spreadsRawBoundary(context, source, target) &&
    !wouldBeSplit(context, source, target)
  );
}

/** A few writes a second make a region hot, so that alone does not keep it from merging. */
function hasLightLoad(context: CheckerContext, info: RegionInfo): boolean {
  if (!isHot(context, info.region.id)) return true;
  // Nothing would split it again when the load rises.
  if (!movesHotRegions(context)) return false;
  const store = viewOf(context).stores.get(info.leader?.storeId ?? 0);
  const stats = store && statsOf(context, store);
  return stats?.isLightlyLoaded === true && isMeasuredHot(context, info);
}

const tableOf = (key: Key): string => (key.startsWith("t") ? key.slice(0, TABLE_PREFIX_BYTES) : "");

/** True if the boundary between the two encloses a raw one (`region/borders.ts`). */
function spreadsRawBoundary(context: CheckerContext, a: RegionInfo, b: RegionInfo): boolean {
  if (viewOf(context).settings["key-type"] === "raw") return false;
  const [{ region: left }, { region: right }] = inOrder(a, b);
  return isDecodable(left.endKey) && !(isDecodable(left.startKey) && isDecodable(right.endKey));
}

const isEmpty = (info: RegionInfo): boolean =>
  info.approximateKeys === 0 && info.approximateSize === 1;

function wouldBeSplit(context: CheckerContext, source: RegionInfo, target: RegionInfo): boolean {
  // One empty region is not enough: the target's store may estimate the same range differently.
  if (isEmpty(source) && isEmpty(target)) return false;
  const store = viewOf(context).stores.get(target.leader?.storeId ?? 0);
  const stats = store === undefined ? undefined : statsOf(context, store);
  // Each size is rounded down to whole MiB.
  const bytes = (source.approximateSize + target.approximateSize + 2) * MIB;
  const keys = source.approximateKeys + target.approximateKeys;
  return stats === undefined || bytes > stats.regionMaxSize || keys >= stats.regionMaxKeys;
}

/**
 * Starts `split-merge-interval` for a region that is new, or has a new version without having
 * grown. That includes a rollback, so a merge that has failed is not repeated at once.
 */
export function noteVersion(
  context: CheckerContext,
  before: RegionInfo | undefined,
  { region }: RegionInfo,
): void {
  if (before !== undefined) {
    const old = before.region;
    if (versionOf(old) === versionOf(region)) return;
    const grewRight =
      old.endKey !== EMPTY_KEY && overlaps(region, { startKey: old.endKey, endKey: EMPTY_KEY });
    if (region.startKey < old.startKey || (region.startKey === old.startKey && grewRight)) return;
  }
  const split = { region: region.id, atMs: context.now.monotonicMs };
  context.scheduling.splits = idMap.set(context.scheduling.splits, region.id, split);
}

/** Forgets the split times of some regions that no longer exist. */
export function pruneSplits(context: CheckerContext): void {
  const { registry } = context.leadership;
  const { scheduling } = context;
  let { splits } = scheduling;
  continueScan(context, "splits", splits, PRUNED_PER_PATROL, ({ region }) => {
    if (byId(registry, region) === undefined) splits = idMap.remove(splits, region);
    return false;
  });
  context.scheduling.splits = splits;
}
