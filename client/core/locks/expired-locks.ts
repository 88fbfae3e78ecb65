/**
 * Removes the pessimistic locks that an ended transaction has left on many keys. A store names only
 * the first lock that refuses a batch, so a scan finds the others. Each is judged by itself, since
 * a transaction that has changed its primary has both abandoned and live locks.
 */
import { type Key, keyAfter } from "../../../engine/base/bytes.ts";
import { Timestamp, ZERO_TIMESTAMP } from "../../../engine/base/timestamp.ts";
import { type LockInfo, Op } from "../../../engine/protocol/gen/kvrpcpb.ts";
import type { Backoff } from "../calls/backoff.ts";
import { ClientError } from "../errors.ts";
import { clearRegion, type LockQuery } from "./lock-scan.ts";
import { forEachBatch, itself, sizeOfKey } from "../routing/batches.ts";
import type { Cluster } from "../routing/cluster.ts";
import type { LockResolver } from "./resolver.ts";

/** If the holder of `blocker` has ended, this resolves all its locks on `keys`. */
export async function clearExpiredLocks(
  cluster: Cluster,
  resolver: LockResolver,
  backoff: Backoff,
  blocker: LockInfo,
  keys: readonly Key[],
): Promise<void> {
  // The resolver already removes the prewrites of a large transaction region by region.
  if (blocker.lockType !== Op.PessimisticLock) return;
  const resolve: LockQuery["resolve"] = async (own, locks) =>
    (await resolver.resolve(own, locks, ZERO_TIMESTAMP)) === 0 ? "next" : "stop";
  const [wanted, target] = [new Set(keys), Timestamp(blocker.lockVersion)];
  const selects = ({ key, lockVersion }: LockInfo): boolean =>
    lockVersion === target && wanted.has(key);
  try {
    if ((await resolve(backoff, [blocker])) === "stop") return;
    const sorted = keys.toSorted((a, b) => (a < b ? -1 : 1));
    await forEachBatch(cluster, backoff, sorted, itself, sizeOfKey, async (own, batch) => {
      const { located, items } = batch;
      const range = { start: items[0]!, end: keyAfter(items.at(-1)!) };
      const query = { target, selects, keys: range, resolve };
      return (await clearRegion(cluster, query, located, own)) === "moved" ? items : [];
    });
  } catch (error) {
    // The user may have no grant between two keys. Each lock is then resolved when it is met.
    if (!(error instanceof ClientError) || error.reason !== "refused") throw error;
  }
}
