/** Runs a backup or restore with real connections, signals and exit statuses. */
import { setMaxListeners } from "node:events";
import { constants } from "node:os";
import { isCancellation } from "../../backup/core/phase.ts";
import { BackupError, DEFAULT_SIZES, type Run } from "../../backup/core/ports.ts";
import { Cluster } from "../../client/core/routing/cluster.ts";
import { ClientError } from "../../client/core/errors.ts";
import { LeaderFinder } from "../../client/core/pd/leader-finder.ts";
import { Ending } from "../../client/core/calls/signals.ts";
import { BACKUP_SOURCE } from "../../engine/protocol/request-source.ts";
import type { Connection } from "../common/connection.ts";
import { CommandError, EXIT } from "../common/failure.ts";
import { chance, GrpcTransport, MonotonicClock } from "../../client/node/transport.ts";
import { cachedDigest } from "../../backup/node/digest-cache.ts";
import { sha256 } from "../../backup/node/directory.ts";
import { ProgressPrinter } from "../common/progress.ts";

export interface HostOptions {
  readonly concurrency: number;
  readonly gcTtlSeconds: number;
  readonly quiet: boolean;
  /** Aborted shortly after the run is stopped, to end the retries of requests to S3. */
  readonly transfers?: AbortController;
  /** Set if the run reads its files more than once. */
  readonly rereadsFiles?: boolean;
  /** Replaces the connections to a cluster. */
  readonly embedded?: Cluster;
}

const SIGNALS = ["SIGINT", "SIGTERM"] as const;
const FINISH_TRANSFERS_MS = 3000;

export async function withRun<T>(
  { endpoints, options, timeoutMs }: Connection,
  host: HostOptions,
  work: (run: Run) => Promise<T>,
): Promise<T> {
  const { concurrency, gcTtlSeconds, quiet, transfers = new AbortController(), embedded } = host;
  // Each request to S3 listens to it, and `concurrency` bounds those.
  setMaxListeners(Infinity, transfers.signal);
  const [stop, closed] = [new Ending(), new Ending()];
  const [transport, clock] = [new GrpcTransport(options.tls), new MonotonicClock()];
  const requestSource = BACKUP_SOURCE;
  const ports = { transport, clock, random: chance, log: undefined, closed, requestSource };
  const finder = new LeaderFinder(ports, endpoints);
  const printer = quiet ? undefined : new ProgressPrinter();
  let received: NodeJS.Signals | undefined;
  let advice = "";
  const interrupt = (signal: NodeJS.Signals): void => {
    received = signal;
    stop.abort();
  };
  stop.addEventListener("abort", () => {
    setTimeout(() => transfers.abort(), FINISH_TRANSFERS_MS).unref();
  });
  // A second signal ends the process at once, which is as safe.
  for (const signal of SIGNALS) process.once(signal, interrupt);
  try {
    return await work({
      connect: (mode, keyspace) => embedded ?? new Cluster(ports, finder, mode, keyspace),
      digest: host.rereadsFiles === true ? cachedDigest(sha256) : sha256,
      stop,
      timeoutMs,
      concurrency,
      gcTtlSeconds,
      sizes: DEFAULT_SIZES,
      onPhase(progress) {
        const writes = progress.phase === "backing up" || progress.phase === "restoring";
        if (writes) advice = `; to continue, repeat the command${embedded ? "" : " with --resume"}`;
        printer?.begin(progress);
      },
    });
  } catch (error) {
    const isStopped = isCancellation(error) || transfers.signal.aborted;
    if (received === undefined || !isStopped) throw commandError(error, advice);
    throw new CommandError(128 + constants.signals[received], `interrupted${advice}`);
  } finally {
    printer?.end();
    for (const signal of SIGNALS) process.off(signal, interrupt);
    closed.abort();
    transfers.abort();
    transport.close();
    clock.close();
  }
}

function commandError(error: unknown, advice: string): unknown {
  if (error instanceof ClientError && error.reason === "timeout") {
    return new CommandError(EXIT.unavailable, error.message + advice);
  }
  if (error instanceof ClientError && error.reason === "undetermined") {
    return new CommandError(EXIT.undetermined, error.message + advice);
  }
  if (!(error instanceof BackupError)) return error;
  const { reason, message } = error;
  if (reason === "damaged" || reason === "different")
    return new CommandError(EXIT.negative, message);
  return new CommandError(EXIT.refused, reason === "io" ? message + advice : message);
}
