/**
 * Runs rounds of garbage collection while a member leads the placement driver. A round is cancelled
 * when the member loses leadership; the next leader starts its own.
 */
import type { Cluster } from "../routing/cluster.ts";
import {
  collect,
  type CollectionPlan,
  type GcProgress,
  type GcScope,
  type Round,
} from "./collector.ts";
import { ClientError } from "../errors.ts";
import { GcClock } from "./gc-clock.ts";
import type { Signal } from "../ports.ts";
import { Ending } from "../calls/signals.ts";

export interface GcWorker {
  readonly cluster: Cluster;
  readonly plan: CollectionPlan;
  /** The wait before the first check. By default it is the time between two checks. */
  readonly firstWaitMs?: number | undefined;
  /**
   * `checking` is called before each check and `checked` after it, whether or not a round is due.
   */
  readonly checking?: (() => void) | undefined;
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

/** A keyspace can have two rounds: a regular one, and one for a client's safe point. */
export const roundName = ({ keyspace, requested }: GcScope): string =>
  [keyspace, requested === undefined].join();

/** Resolves after `stop` is aborted. */
export async function runGcWorker(worker: GcWorker, stop: Signal): Promise<void> {
  const waitMs = Math.min(MAX_CHECK_INTERVAL_MS, worker.plan.intervalMs / CHECKS_PER_INTERVAL);
  const clock = new GcClock(worker.plan.lifeTimeMs);
  let rounds = new Map<string, GcProgress>();
  for (let ms = worker.firstWaitMs ?? waitMs; ; ms = waitMs) {
    await worker.cluster.ports.clock.sleep(ms, stop);
    if (stop.aborted) return;
    worker.checking?.();
    const earlier = rounds;
    rounds = new Map();
    for (const scope of worker.leads() ? worker.scopes() : []) {
      const progress = earlier.get(roundName(scope)) ?? {};
      rounds.set(roundName(scope), progress);
      if (worker.leads() && !stop.aborted) await runRound(worker, clock, progress, scope, stop);
    }
    worker.checked?.();
  }
}

async function runRound(
  { cluster, plan, leads, wallMs, report }: GcWorker,
  clock: GcClock,
  progress: GcProgress,
  scope: GcScope,
  stop: Signal,
): Promise<void> {
  const round = new Ending();
  // Thousands of calls may listen to `round`, which would be slow with the host's `AbortSignal`.
  const cancel = (): void => round.abort();
  stop.addEventListener("abort", cancel);
  const watchLeadership = async (): Promise<void> => {
    while (!round.aborted) {
      await cluster.ports.clock.sleep(LEADERSHIP_CHECK_MS, round);
      if (!leads()) round.abort();
    }
  };
  const watching = watchLeadership();
  try {
    const result = await collect(cluster, plan, round, scope, clock.at(wallMs()), progress);
    const leadMs = cluster.placement.clock.monotonicEstimateMs() - wallMs();
    clock.observe(leadMs, cluster.ports.clock.nowMs());
    if (result !== undefined) report(result, scope);
  } catch (error) {
    if (!(error instanceof ClientError)) throw error;
    if (error.reason !== "cancelled") report(error, scope);
  } finally {
    stop.removeEventListener("abort", cancel);
    round.abort();
    await watching;
  }
}
