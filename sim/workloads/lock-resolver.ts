/**
 * Resolves locks like TiDB's GC: scans for them, checks each transaction's status and resolves them
 * in batches.
 */
import type { Timestamp } from "../../engine/base/timestamp.ts";
import { Backoff } from "../../client/core/calls/backoff.ts";
import type { Cluster } from "../../client/core/routing/cluster.ts";
import { keyFailure } from "../../client/core/locks/key-errors.ts";
import { Action, type LockInfo, TxnInfo } from "../../engine/protocol/gen/kvrpcpb.ts";
import { seededDraws } from "../base/decisions/decisions.ts";
import { pick } from "../base/random.ts";
import { asynchronous } from "./async-client.ts";
import { ALL_KEYS, attempt, backoffOf, send, sendToEach } from "./calls.ts";
import type { Counts, WorkloadDefinition } from "./definition.ts";
import { locksOf } from "./leftovers.ts";
import { libraryOf } from "./library.ts";

/** Mean interval. A lock scan also delays commits. */
const EVERY_MS = [300, 2000, 10_000];

export const LOCK_RESOLVERS: WorkloadDefinition<Counts<"lockResolvers">> = {
  count: ({ lockResolvers = 0 }) => lockResolvers,
  client: asynchronous(async ({ world, name }, ports, operate) => {
    const everyMs = pick(seededDraws(world.decisions, `client/${name}`), EVERY_MS);
    const { cluster } = libraryOf(world, ports);
    await operate(everyMs * 1000, async () => {
      const sweeping = sweepLocks(cluster, backoffOf(cluster));
      await attempt({ world, name }, "sweep locks", sweeping, "refused");
    });
  }),
};

async function sweepLocks(cluster: Cluster, backoff: Backoff): Promise<void> {
  const locks = await locksOf(cluster, backoff);
  const now = await cluster.placement.timestamp(backoff);
  const txnStatuses = new Map<bigint, bigint | undefined>();
  for (const lock of locks) {
    const { lockVersion } = lock;
    if (!txnStatuses.has(lockVersion)) {
      txnStatuses.set(lockVersion, await commitOf(cluster, backoff, lock, now));
    }
  }
  const txnInfos = [...txnStatuses].flatMap(([txn, status]) =>
    status === undefined ? [] : [TxnInfo.make({ txn, status })],
  );
  if (txnInfos.length === 0) return;
  for await (const { error } of sendToEach(cluster, backoff, ALL_KEYS, "KvResolveLock", () => ({
    txnInfos,
  })))
    if (error !== undefined) throw keyFailure(error);
}

/** The commit_ts; 0 if rolled back; undefined if it may be alive. */
async function commitOf(
  cluster: Cluster,
  backoff: Backoff,
  { primaryLock, lockVersion }: LockInfo,
  currentTs: Timestamp,
): Promise<bigint | undefined> {
  const query = { primaryKey: primaryLock, lockTs: lockVersion, currentTs, verifyIsPrimary: true };
  const response = await send(cluster, primaryLock, "KvCheckTxnStatus", query, backoff);
  const { error, commitVersion, lockTtl, action } = response;
  // The transaction's first lock may still be on its way.
  if (error !== undefined) return undefined;
  if (commitVersion > 0n) return commitVersion;
  const isOver = action === Action.NoAction || action === Action.TTLExpireRollback;
  return lockTtl === 0 && isOver ? 0n : undefined;
}
