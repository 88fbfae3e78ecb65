/**
 * Runs rounds of garbage collection while a member leads the placement driver. A round is cancelled
 * when the member loses leadership; the next leader starts its own.
 */
import type { Timestamp } from "../base/timestamp.ts";
import type { Cluster } from "./cluster.ts";
import { collect, type CollectionPlan, type Round, type GcScope } from "./collector.ts";
import { ClientError } from "./errors.ts";
import { GcClock } from "./gc-clock.ts";
import type { Signal } from "./ports.ts";
import { eitherOf, Ending } from "./signals.ts";

export interface GcWorker {
  readonly cluster: Cluster;
  readonly plan: CollectionPlan;
  /** Before the first check; by default the time between two checks. */
  readonly firstWaitMs?: number | undefined;
  /** Called after each check, whether or not a round was due. */
  readonly checked?: (() => void) | undefined;
  /** `runsCollector` of the member's current state. */
  readonly leads: () => boolean;
  /** `collectorScopes` of the member's current state. */
  readonly scopes: () => readonly GcScope[];
  /** The member's wall clock. */
  readonly wallMs: () => number;
  readonly report: (result: Round | ClientError, scope: GcScope) => void;
}

const CHECKS_PER_INTERVAL = 20;
const MAX_CHECK_INTERVAL_MS = 10_000;
const LEADERSHIP_CHECK_MS = 1000;

/** By keyspace, the target of the last round that had a limit. */
type Targets = Map<number | undefined, Timestamp>;

/** Resolves after `stop` is aborted. */
export async function runGcWorker(worker: GcWorker, stop: Signal): Promise<void> {
  const waitMs = Math.min(MAX_CHECK_INTERVAL_MS, worker.plan.intervalMs / CHECKS_PER_INTERVAL);
  const clock = new GcClock(worker.plan.lifeTimeMs);
  const targets: Targets = new Map();
  for (let ms = worker.firstWaitMs ?? waitMs; ; ms = waitMs) {
    await worker.cluster.ports.clock.sleep(ms, stop);
    if (stop.aborted) return;
    for (const scope of worker.leads() ? worker.scopes() : []) {
      if (worker.leads() && !stop.aborted) await runRound(worker, clock, targets, scope, stop);
    }
    worker.checked?.();
  }
}

async function runRound(
  { cluster, plan, leads, wallMs, report }: GcWorker,
  clock: GcClock,
  targets: Targets,
  scope: GcScope,
  stop: Signal,
): Promise<void> {
  const round = new Ending();
  const watchLeadership = async (): Promise<void> => {
    while (!round.aborted) {
      await cluster.ports.clock.sleep(LEADERSHIP_CHECK_MS, round);
      if (!leads()) round.abort();
    }
  };
  const watching = watchLeadership();
  try {
    const isLimited = scope.limit !== undefined;
    const previous = isLimited ? targets.get(scope.keyspace) : undefined;
    const signal = eitherOf(round, stop);
    const result = await collect(cluster, plan, signal, scope, clock.at(wallMs()), previous);
    if (isLimited && result !== undefined) targets.set(scope.keyspace, result.target);
    const leadMs = cluster.placement.clock.monotonicEstimateMs() - wallMs();
    clock.observe(leadMs, cluster.ports.clock.nowMs());
    if (result !== undefined) report(result, scope);
  } catch (error) {
    if (!(error instanceof ClientError)) throw error;
    if (error.reason !== "cancelled") report(error, scope);
  } finally {
    round.abort();
    await watching;
  }
}
