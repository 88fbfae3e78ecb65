/** Gives a store's finisher of asynchronous commits its connections, clock and log. */
import { CommitFinisher } from "../../client/core/locks/commit-finisher.ts";
import { Cluster } from "../../client/core/routing/cluster.ts";
import type { LockInfo } from "../../engine/protocol/gen/kvrpcpb.ts";
import { chance, MonotonicClock } from "../../client/node/clock.ts";
import { GrpcTransport } from "../../client/node/transport.ts";
import type { Logger } from "../../runtime/log.ts";
import { clientTls, type NodeTls } from "../../runtime/network/tls.ts";

export interface Finisher {
  /** Rejects only after a bug. */
  finish(lock: LockInfo): Promise<void>;
  close(): void;
}

const LOG_EVERY_MS = 60_000;

/**
 * The finisher connects to other nodes, with this node's certificate, only once it has a lock to
 * resolve.
 */
export function createFinisher(
  pdEndpoints: readonly string[],
  tls: NodeTls | undefined,
  logger: Logger,
): Finisher {
  const transport = new GrpcTransport(tls && clientTls(tls));
  const clock = new MonotonicClock();
  const closing = new AbortController();
  const ports = { transport, clock, random: chance, log: undefined, closed: closing.signal };
  let loggedAt = Number.NEGATIVE_INFINITY;
  const finisher = new CommitFinisher(new Cluster(ports, pdEndpoints, "transactional"), (error) => {
    if (closing.signal.aborted || clock.nowMs() - loggedAt < LOG_EVERY_MS) return;
    loggedAt = clock.nowMs();
    logger.log("info", "an expired asynchronous commit is not finished yet", {
      because: error.message,
    });
  });
  return {
    finish: (lock) => finisher.finish(lock),
    close() {
      closing.abort();
      transport.close();
      clock.close();
    },
  };
}
