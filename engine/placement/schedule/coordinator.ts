/**
 * The periodic work of scheduling. Timestamps are served by the same thread, so a tick does a
 * bounded amount: a batch of operators, a batch of the patrol, and at most one busy scheduler.
 */
import type { Key } from "../../base/bytes.ts";
import * as tree from "../../base/tree.ts";
import { byId, reportedCount, size } from "../catalog/registry.ts";
import type { SchedulerName } from "../policy/policy.ts";
import { patrol } from "./checkers/patrol.ts";
import { minBy } from "./choice.ts";
import { isSchedulerEnabled, viewOf } from "./cluster/view.ts";
import { isBalancingPaused } from "./filters/filters.ts";
import { refreshLoads } from "./hot-cache.ts";
import { continueBulkJobs } from "./jobs/bulk-jobs.ts";
import { continueSplitJobs } from "./jobs/split-jobs.ts";
import { finishOperator, requestHeartbeat } from "./operators/controller.ts";
import { isTimedOut } from "./operators/progress.ts";
import { balanceLeaders } from "./schedulers/balance-leader.ts";
import { balanceRegions } from "./schedulers/balance-region.ts";
import { evictLeaders, evictSlowStore, releaseSlowStore } from "./schedulers/evict.ts";
import { balanceHotRegions } from "./schedulers/hot-region.ts";
import type { ScheduleContext } from "./state.ts";
import { continueScan, isDue, setTimer } from "./timers.ts";

/** How long periodic work pauses after a round that found nothing to do. */
const IDLE_MS = 1000;
/** A scheduler that has been due for longer goes first. */
const MAX_OVERDUE_MS = 3000;
const OPERATORS_PER_TICK = 128;
/**
 * A new leader balances once all regions have reported, or this fraction of them after a minute.
 */
const PREPARED_SHARE = 0.9;
const PREPARE_TIMEOUT_MS = 5 * 60_000;

interface Scheduler {
  readonly name: SchedulerName;
  /** Returns whether there is more to do. */
  readonly run: (context: ScheduleContext) => boolean;
  /** The pause after a round that returned true. Together they leave ticks for every scheduler. */
  readonly busyMs: number;
}

/** Evictions come first, because they share `leader-schedule-limit` with balancing. */
const SCHEDULERS: readonly Scheduler[] = [
  { name: "evict-leader-scheduler", run: evictLeaders, busyMs: 200 },
  { name: "evict-slow-store-scheduler", run: evictSlowStore, busyMs: 200 },
  {
    name: "balance-hot-region-scheduler",
    run: (context) => !isBalancingPaused(context) && balanceHotRegions(context),
    busyMs: 400,
  },
  {
    name: "balance-leader-scheduler",
    run: (context) => mayBalance(context) && balanceLeaders(context),
    busyMs: 200,
  },
  {
    name: "balance-region-scheduler",
    run: (context) => mayBalance(context) && balanceRegions(context),
    busyMs: 0,
  },
];

export function tickScheduling(context: ScheduleContext): void {
  const { settings } = viewOf(context);
  if (isDue(context, "operators")) reviewOperators(context);
  continueBulkJobs(context);
  continueSplitJobs(context);
  if (context.scheduling.hot.regions.size > 0 && isDue(context, "hot")) {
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
function nextScheduler(context: ScheduleContext): Scheduler | undefined {
  const first = SCHEDULERS.find(({ name }) => isDue(context, name));
  if (first === undefined) return undefined;
  const { sinceMs } = context.leadership;
  const { scheduling } = context;
  const dueMs = ({ name }: Scheduler): number =>
    tree.get(scheduling.timers, name as Key) ?? sinceMs;
  const oldest = minBy(SCHEDULERS, dueMs)!;
  return context.now.monotonicMs - dueMs(oldest) > MAX_OVERDUE_MS ? oldest : first;
}

/** Ends operators whose regions no longer report, and asks for the heartbeats of the others. */
function reviewOperators(context: ScheduleContext): void {
  const { registry } = context.leadership;
  const { scheduling } = context;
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

const mayBalance = (context: ScheduleContext): boolean =>
  isPrepared(context) && !isBalancingPaused(context);

/** Until regions have reported, their leaders and sizes are unknown and the scores are wrong. */
function isPrepared({ leadership: { registry, sinceMs }, now }: ScheduleContext): boolean {
  const elapsedMs = now.monotonicMs - sinceMs;
  if (elapsedMs >= PREPARE_TIMEOUT_MS) return true;
  return (
    reportedCount(registry) >=
    size(registry) * (elapsedMs < PREPARE_TIMEOUT_MS / 5 ? 1 : PREPARED_SHARE)
  );
}
