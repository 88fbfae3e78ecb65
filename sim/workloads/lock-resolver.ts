/**
 * Resolves locks like TiDB's GC: scans for them, checks each transaction's status and resolves them
 * in batches.
 */
import { EMPTY_KEY, type Key } from "../../engine/base/bytes.ts";
import type { Timestamp } from "../../engine/base/timestamp.ts";
import { Backoff } from "../../engine/client/backoff.ts";
import type { Cluster } from "../../engine/client/cluster.ts";
import { keyFailure } from "../../engine/client/key-errors.ts";
import {
  Action,
  CheckTxnStatusRequest,
  type LockInfo,
  ResolveLockRequest,
  TxnInfo,
} from "../../engine/protocol/gen/kvrpcpb.ts";
import type { Client } from "../kernel/world.ts";
import { seededDraws } from "../base/decisions/decisions.ts";
import { pick } from "../base/random.ts";
import { asyncClient } from "./async-client.ts";
import { countOutcome } from "../checkers/history.ts";
import { locksOf } from "./leftovers.ts";
import { failureOf, libraryOf, PATIENCE } from "./library.ts";
import type { ClientContext, Counts, WorkloadDefinition } from "./definition.ts";

/** Mean interval. A lock scan also delays commits. */
const EVERY_MS = [300, 2000, 10_000];
const REPEATABLE = { timeoutMs: PATIENCE.timeoutMs, repeatable: true } as const;

export const LOCK_RESOLVERS: WorkloadDefinition<Counts<"lockResolvers">> = {
  count: ({ lockResolvers = 0 }) => lockResolvers,
  client: lockResolverClient,
};

function lockResolverClient({ world, node, name }: ClientContext): Client {
  const everyMs = pick(seededDraws(world.decisions, `client/${name}`), EVERY_MS);
  return asyncClient(world, node, name, async (ports, operate) => {
    const { cluster } = libraryOf(world, ports);
    await operate(everyMs * 1000, async () => {
      const backoff = new Backoff(ports, PATIENCE.timeoutMs, undefined);
      const failure = await failureOf(sweepLocks(cluster, backoff));
      countOutcome(world, name, "sweep locks", failure === undefined ? "ok" : "refused");
    });
  });
}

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
  let startKey: Key = EMPTY_KEY;
  while (txnInfos.length > 0) {
    const located = await cluster.locate(backoff, startKey);
    const sent = await cluster.sendTo(backoff, located, REPEATABLE, (context) => ({
      method: "KvResolveLock",
      request: ResolveLockRequest.make({ context, txnInfos }),
    }));
    if (sent.type === "moved") continue;
    if (sent.response.error !== undefined) throw keyFailure(sent.response.error);
    if (located.end === EMPTY_KEY) return;
    startKey = located.end;
  }
}

/** The commit_ts; 0 if rolled back; undefined if it may be alive. */
async function commitOf(
  cluster: Cluster,
  backoff: Backoff,
  { primaryLock, lockVersion }: LockInfo,
  currentTs: Timestamp,
): Promise<bigint | undefined> {
  const response = await cluster.send(backoff, primaryLock, REPEATABLE, (context) => ({
    method: "KvCheckTxnStatus",
    request: CheckTxnStatusRequest.make({
      context,
      primaryKey: primaryLock,
      lockTs: lockVersion,
      currentTs,
      verifyIsPrimary: true,
    }),
  }));
  const { error, commitVersion, lockTtl, action } = response;
  // Its first lock may still be on its way.
  if (error !== undefined) return undefined;
  if (commitVersion > 0n) return commitVersion;
  const isOver = action === Action.NoAction || action === Action.TTLExpireRollback;
  return lockTtl === 0 && isOver ? 0n : undefined;
}
