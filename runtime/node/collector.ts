/** Gives the engine's garbage collection worker its connections, clock and log. */
import { Cluster } from "../../engine/client/cluster.ts";
import { runGcWorker } from "../../engine/client/gc-worker.ts";
import type { CollectionPlan, GcScope, Round } from "../../engine/client/collector.ts";
import { ClientError } from "../../engine/client/errors.ts";
import type { Transport } from "../../engine/client/ports.ts";
import { chance, MonotonicClock } from "../client/clock.ts";
import type { Logger } from "../log.ts";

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
  stop(): Promise<void>;
}

/** Collects while this member leads, until it is stopped. */
export function startCollector(host: CollectorHost): Collector {
  const { leads, scopes, endpoints, transport, plan, firstWaitMs, logger } = host;
  const clock = new MonotonicClock();
  const stopping = new AbortController();
  const ports = { transport, clock, random: chance, log: undefined, closed: stopping.signal };
  const cluster = new Cluster(ports, endpoints, "transactional");
  let hasChecked = false;
  const running = runGcWorker(
    {
      cluster,
      plan,
      firstWaitMs,
      checked: () => void (hasChecked = true),
      leads,
      scopes,
      wallMs: () => Date.now(),
      report: (result, scope) => report(logger, result, scope),
    },
    stopping.signal,
  );
  return {
    hasChecked: () => hasChecked,
    async stop() {
      stopping.abort();
      transport.close();
      clock.close();
      await running;
    },
  };
}

function report(logger: Logger, result: Round | ClientError, { keyspace, limit }: GcScope): void {
  const scope = keyspace === undefined ? {} : { keyspace };
  if (result instanceof ClientError) {
    logger.log("warn", "a GC round failed", { ...scope, because: result.message });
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
