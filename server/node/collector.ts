/** Gives the engine's garbage collection worker its connections, clock and log. */
import { Cluster } from "../../client/core/routing/cluster.ts";
import { type GcWorker, roundName, runGcWorker } from "../../client/core/gc/gc-worker.ts";
import type { CollectionPlan, GcScope, Round } from "../../client/core/gc/collector.ts";
import { ClientError } from "../../client/core/errors.ts";
import type { Transport } from "../../client/core/ports.ts";
import type { Findings } from "../../engine/placement/admin/dashboard-types.ts";
import { chance, MonotonicClock } from "../../client/node/clock.ts";
import type { Logger } from "../../runtime/log.ts";
import { GcHealth, remedyFor } from "./gc-health.ts";

export interface CollectorHost {
  /** Whether this member is the leader, and should run GC. */
  readonly leads: () => boolean;
  readonly scopes: () => readonly GcScope[];
  /** Where this member serves clients, as `host:port`. */
  readonly endpoints: readonly string[];
  /** Closed when the collector stops. */
  readonly transport: Transport & { close(): void };
  readonly plan: CollectionPlan;
  readonly firstWaitMs?: number;
  readonly logger: Logger;
}

export interface Collector {
  /** True once the first round has ended, or was not due. */
  hasChecked(): boolean;
  findings(): Findings;
  stop(): Promise<void>;
}

/** Collects while this member leads, until it is stopped. */
export function startCollector(host: CollectorHost): Collector {
  const { leads, scopes, endpoints, transport, plan, firstWaitMs, logger } = host;
  const clock = new MonotonicClock();
  const stopping = new AbortController();
  const ports = { transport, clock, random: chance, log: undefined, closed: stopping.signal };
  const cluster = new Cluster(ports, endpoints, "transactional");
  const health = new GcHealth(plan.intervalMs, () => clock.nowMs());
  const log = roundLogger(logger);
  let hasChecked = false;
  const running = runGcWorker(
    {
      cluster,
      plan,
      firstWaitMs,
      checking: () => health.startCheck(),
      checked() {
        hasChecked = true;
        health.endCheck();
      },
      leads,
      scopes,
      wallMs: () => Date.now(),
      report(result, scope) {
        health.record(result, scope);
        log(result, scope);
      },
    },
    stopping.signal,
  );
  return {
    hasChecked: () => hasChecked,
    findings: () => health.findings(),
    async stop() {
      stopping.abort();
      transport.close();
      clock.close();
      await running;
    },
  };
}

/** A round that a lock or a barrier holds back is continued at each check. It is logged once. */
export function roundLogger(logger: Logger): GcWorker["report"] {
  const logged = new Map<string, string>();
  return (result, scope) => {
    const kind = roundName(scope);
    if (result instanceof ClientError) {
      logged.delete(kind);
    } else {
      const outcome = [result.points.transaction, result.points.garbage, result.oldest].join();
      if (result.cleared === 0 && logged.get(kind) === outcome) return;
      logged.set(kind, outcome);
    }
    report(logger, result, scope);
  };
}

function report(logger: Logger, result: Round | ClientError, { keyspace, limit }: GcScope): void {
  const scope = keyspace === undefined ? {} : { keyspace };
  if (result instanceof ClientError) {
    const remedy = remedyFor(result);
    const fields = { ...scope, because: result.message, ...(remedy !== undefined && { remedy }) };
    logger.log("warn", "a GC round failed", fields);
    return;
  }
  const { points, target, oldest, cleared } = result;
  logger.log("info", limit === 0n ? "resolved old locks" : "moved the safe points", {
    ...scope,
    transactions: points.transaction,
    garbage: points.garbage,
    target,
    oldest_running: oldest ?? "none",
    cleared_locks: cleared,
  });
}
