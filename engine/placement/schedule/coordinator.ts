/**
 * The periodic work of scheduling. Timestamps are served by the same thread, so a tick does a
 * bounded amount: a batch of operators, a batch of the patrol, and at most one busy scheduler.
 */
import { EMPTY_KEY, type Key } from "../../base/bytes.ts";
import * as tree from "../../base/tree.ts";
import type { CallContext } from "../calls/answer.ts";
import { byId, reportedCount, size } from "../catalog/registry.ts";
import { TICK_MS } from "../config.ts";
import type { SchedulerName } from "../policy/policy.ts";
import { continueBulkJobs } from "./bulk-jobs.ts";
import { checkRegion, isWellPlaced } from "./check-region.ts";
import { canSchedule, isSchedulerEnabled, viewOf } from "./cluster-view.ts";
import { finishOperator, requestHeartbeat, runningOperator } from "./controller.ts";
import { minBy } from "./filters.ts";
import { refreshLoads } from "./hot-cache.ts";
import { isTimedOut } from "./progress.ts";
import { balanceLeaders } from "./schedulers/balance-leader.ts";
import { balanceRegions } from "./schedulers/balance-region.ts";
import { evictLeaders, evictSlowStore, releaseSlowStore } from "./schedulers/evict.ts";
import { balanceHotRegions } from "./schedulers/hot-region.ts";
import { continueSplitJobs } from "./split-jobs.ts";
import { continueScan, isDue, setTimer, updateScheduling } from "./state.ts";
import { checkMerge, pruneSplits } from "./merge-checker.ts";

/** How long periodic work pauses after a round that found nothing to do. */
const IDLE_MS = 1000;
/** A scheduler that has been due for longer goes first. */
const MAX_OVERDUE_MS = 3000;
const OPERATORS_PER_TICK = 128;
/** Regions for each `patrol-region-interval`, as in PD. */
const PATROL_BATCH = 128;
const MAX_PATROL_PER_TICK = 640;
/** Regions that need the checkers, which may compare many stores for each. */
const MAX_PATROL_CHECKS = 128;
const MAX_PATROL_OPERATORS = 32;
/** A new leader balances once all regions have reported, or this part of them after a minute. */
const PREPARED_SHARE = 0.9;
const PREPARE_TIMEOUT_MS = 5 * 60_000;

interface Scheduler {
  readonly name: SchedulerName;
  /** Returns whether there is more to do. */
  readonly run: (context: CallContext) => boolean;
  /** The pause after a round that returned true. Together they leave ticks for every scheduler. */
  readonly busyMs: number;
}

/** Evictions come first, because they share `leader-schedule-limit` with balancing. */
const SCHEDULERS: readonly Scheduler[] = [
  { name: "evict-leader-scheduler", run: evictLeaders, busyMs: 200 },
  { name: "evict-slow-store-scheduler", run: evictSlowStore, busyMs: 200 },
  { name: "balance-hot-region-scheduler", run: balanceHotRegions, busyMs: IDLE_MS },
  {
    name: "balance-leader-scheduler",
    run: (context) => isPrepared(context) && balanceLeaders(context),
    busyMs: 200,
  },
  {
    name: "balance-region-scheduler",
    run: (context) => isPrepared(context) && balanceRegions(context),
    busyMs: 0,
  },
];

export function tickScheduling(context: CallContext): void {
  const { settings } = viewOf(context);
  if (isDue(context, "operators")) reviewOperators(context);
  continueBulkJobs(context);
  if (!canSchedule(context)) return;
  continueSplitJobs(context);
  if (context.leadership.scheduling.hot.regions.size > 0 && isDue(context, "hot")) {
    refreshLoads(context);
    setTimer(context, "hot", IDLE_MS);
  }
  if (settings["halt-scheduling"]) return;
  if (isDue(context, "patrol")) patrol(context);
  const scheduler = nextScheduler(context);
  if (scheduler === undefined) return;
  const { name, run, busyMs } = scheduler;
  const isEnabled = isSchedulerEnabled(context, name);
  if (!isEnabled && name === "evict-slow-store-scheduler") releaseSlowStore(context);
  const isPaused =
    context.now.wallMs < (context.catalog.policy.schedulers.get(name)?.pausedUntilMs ?? 0);
  setTimer(context, name, isEnabled && !isPaused && run(context) ? busyMs : IDLE_MS);
}

/** The first that is due. With slow ticks that would always be one of the first two. */
function nextScheduler(context: CallContext): Scheduler | undefined {
  const { scheduling, sinceMs } = context.leadership;
  const dueMs = ({ name }: Scheduler): number =>
    tree.get(scheduling.timers, name as Key) ?? sinceMs;
  const oldest = minBy(SCHEDULERS, dueMs)!;
  if (context.now.monotonicMs - dueMs(oldest) > MAX_OVERDUE_MS) return oldest;
  return SCHEDULERS.find(({ name }) => isDue(context, name));
}

/** Ends operators whose regions no longer report, and asks for the heartbeats of the others. */
function reviewOperators(context: CallContext): void {
  const { registry, scheduling } = context.leadership;
  if (scheduling.running.size === 0) return;
  const isComplete = continueScan(
    context,
    "operators",
    scheduling.running,
    OPERATORS_PER_TICK,
    (operator) => {
      const info = byId(registry, operator.region);
      if (info === undefined)
        finishOperator(
          context,
          operator.region,
          operator.order?.type === "merge" ? "success" : "cancel",
        );
      else if (isTimedOut(context, operator)) finishOperator(context, operator.region, "timeout");
      else if (context.now.monotonicMs - operator.sinceMs >= IDLE_MS)
        requestHeartbeat(context, info);
      return false;
    },
  );
  if (isComplete) setTimer(context, "operators", IDLE_MS);
}

/** Checks the next regions in key order. This finds the repairs that hibernating regions need. */
function patrol(context: CallContext): void {
  const view = viewOf(context);
  const { settings, stores } = view;
  const intervalMs = settings["patrol-region-interval"];
  const count = Math.min(PATROL_BATCH * Math.ceil(TICK_MS / intervalMs), MAX_PATROL_PER_TICK);
  const { registry, scheduling } = context.leadership;
  const cursor = tree.seek(registry.byStart, scheduling.patrolKey);
  let started = 0;
  let checked = 0;
  for (let left = count; cursor.valid && left > 0; cursor.next(), left--) {
    if (started === MAX_PATROL_OPERATORS || checked === MAX_PATROL_CHECKS) break;
    const info = cursor.value;
    const health = stores.get(info.leader?.storeId ?? 0)?.health;
    // An operator for a leader that cannot be reached would only use up the limits.
    if (health !== "up" && health !== "offline") continue;
    if (runningOperator(context.leadership, info.region.id) !== undefined) continue;
    const needsCheck = !isWellPlaced(view, info);
    if (needsCheck) checked += 1;
    if ((needsCheck && checkRegion(context, info, false)) || checkMerge(context, info))
      started += 1;
  }
  updateScheduling(context, { patrolKey: cursor.valid ? cursor.key : EMPTY_KEY });
  pruneSplits(context);
  setTimer(context, "patrol", Math.max(intervalMs, cursor.valid ? 0 : IDLE_MS));
}

/** Until regions have reported, their leaders and sizes are unknown and the scores are wrong. */
function isPrepared({ leadership: { registry, sinceMs }, now }: CallContext): boolean {
  const elapsedMs = now.monotonicMs - sinceMs;
  if (elapsedMs >= PREPARE_TIMEOUT_MS) return true;
  return (
    reportedCount(registry) >=
    size(registry) * (elapsedMs < PREPARE_TIMEOUT_MS / 5 ? 1 : PREPARED_SHARE)
  );
}
