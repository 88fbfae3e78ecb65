/**
 * Clears the abandoned locks that hold a feed back. Its user may have a grant on no more than the
 * feed's range, and a commit that is still running must not be rolled back.
 */
import { inRange } from "../../../engine/base/bytes.ts";
import { Timestamp, ZERO_TIMESTAMP } from "../../../engine/base/timestamp.ts";
import { type LockInfo, Op } from "../../../engine/protocol/gen/kvrpcpb.ts";
import type { Backoff } from "../calls/backoff.ts";
import type { Cluster } from "../routing/cluster.ts";
import { clearLocks } from "../locks/lock-scan.ts";
import { ClientError } from "../errors.ts";
import { LockResolver } from "../locks/resolver.ts";
import type { Span } from "./spans.ts";
import { isPermissionDenied } from "../calls/error-texts.ts";

/**
 * Heartbeats extend only the primary lock. While that is missing, the others count as alive for
 * this much longer than their time to live.
 */
const MISSING_PRIMARY_MS = 20_000;

/**
 * The span waits for a running transaction anyway, so only older ones are looked at: the cost does
 * not grow with the running one's size. `activeTs` is one that is known to make progress.
 *
 * Returns the denial, if a lock stays because its primary lies outside the user's grants.
 */
export async function clearStalledLocks(
  cluster: Cluster,
  target: Timestamp,
  backoff: Backoff,
  { start, end, resolvedTs }: Span,
  activeTs: bigint,
): Promise<string | undefined> {
  const resolver = new LockResolver(cluster);
  let denial: string | undefined;
  let runningTs = activeTs;
  const resolve = async (_: Backoff, locks: readonly LockInfo[]): Promise<"next" | "stop"> => {
    const before = runningTs;
    for (const own of byTransaction(locks)) {
      try {
        const live = await resolver.liveLocks(backoff, own, ZERO_TIMESTAMP);
        const { lockVersion } = own[0]!;
        if (live.length > 0 && own.some(holdsFeed) && lockVersion < runningTs)
          runningTs = lockVersion;
      } catch (error) {
        if (!(error instanceof ClientError) || !isPermissionDenied(error.message)) throw error;
        denial = `cannot clear a lock of transaction ${own[0]!.lockVersion}: ${error.message}`;
      }
    }
    return runningTs < before ? "stop" : "next";
  };
  const keys = { start, end };
  const selects = ({ key }: LockInfo): boolean => inRange(key, start, end);
  const places = cluster.keys.regionRange(keys);
  for (;;) {
    if (runningTs - 1n <= resolvedTs) return denial;
    const before = runningTs;
    const upTo = runningTs <= target ? Timestamp(runningTs - 1n) : target;
    await clearLocks(cluster, upTo, () => backoff, places, selects, { keys, resolve });
    if (runningTs === before) return denial;
  }
}

const holdsFeed = ({ lockType }: LockInfo): boolean => lockType === Op.Put || lockType === Op.Del;

function byTransaction(locks: readonly LockInfo[]): Iterable<readonly LockInfo[]> {
  const groups = new Map<bigint, LockInfo[]>();
  for (const found of locks) {
    const lock = { ...found, lockTtl: found.lockTtl + MISSING_PRIMARY_MS };
    if (groups.get(lock.lockVersion)?.push(lock) === undefined)
      groups.set(lock.lockVersion, [lock]);
  }
  return groups.values();
}
