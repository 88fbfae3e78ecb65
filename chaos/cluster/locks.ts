/** Finishes the transactions of programs that have ended, and tells how they ended. */
import type { Key } from "../../engine/base/bytes.ts";
import { Backoff } from "../../client/core/calls/backoff.ts";
import { ClientError } from "../../client/core/errors.ts";
import { clearLocks } from "../../client/core/locks/lock-scan.ts";
import { Cluster, REPEATABLE } from "../../client/core/routing/cluster.ts";
import { CheckTxnStatusRequest } from "../../engine/protocol/gen/kvrpcpb.ts";
import { chance, GrpcTransport, MonotonicClock } from "../../client/node/transport.ts";
import { RunFailure } from "../failure.ts";

const WITHIN_MS = 60_000;

export interface Undecided {
  readonly startTs: bigint;
  readonly primary?: Key;
  commitTs?: bigint;
}

/** Resolves all locks without waiting for them to expire. Fills in each `commitTs`. */
export async function resolveLocks(pd: string, undecided: readonly Undecided[]): Promise<void> {
  const transport = new GrpcTransport();
  const clock = new MonotonicClock();
  const ports = { transport, clock, random: chance, log: undefined, isOnlyClient: true };
  const cluster = new Cluster(ports, [pd], "transactional");
  const backoff = (): Backoff => new Backoff(ports, WITHIN_MS, undefined);
  try {
    const now = await cluster.placement.timestamp(backoff());
    const { oldest } = await clearLocks(cluster, now, backoff);
    if (oldest !== undefined) throw new RunFailure(`the transaction ${oldest} still has locks`);
    for (const one of undecided) {
      const { primary: primaryKey, startTs: lockTs } = one;
      if (primaryKey === undefined || one.commitTs !== undefined) continue;
      const { commitVersion } = await cluster.send(backoff(), primaryKey, REPEATABLE, (context) => {
        const request = CheckTxnStatusRequest.make({ context, primaryKey, lockTs });
        return { method: "KvCheckTxnStatus", request };
      });
      if (commitVersion > 0n) one.commitTs = commitVersion;
    }
  } catch (error) {
    if (!(error instanceof ClientError)) throw error;
    throw new RunFailure(`cannot resolve the locks: ${error.message}`);
  } finally {
    transport.close();
    clock.close();
  }
}
