/**
 * Clears the abandoned locks that hold a feed back. Its user may have a grant on no more than the
 * feed's range, and a commit that is still running must not be rolled back.
 */
import { inRange } from "../../base/bytes.ts";
import type { KeyRange } from "../../base/range.ts";
import { type Timestamp, ZERO_TIMESTAMP } from "../../base/timestamp.ts";
import type { LockInfo } from "../../protocol/gen/kvrpcpb.ts";
import { DENIED } from "../../protocol/status.ts";
import type { Backoff } from "../backoff.ts";
import type { Cluster } from "../cluster.ts";
import { clearLocks } from "../collector.ts";
import { ClientError } from "../errors.ts";
import { LockResolver } from "../resolver.ts";

/**
 * Heartbeats extend only the primary lock. While that is missing, the others count as alive for
 * this much longer than their time to live.
 */
const MISSING_PRIMARY_MS = 20_000;

/** Returns the denial, if a lock stays because its primary lies outside the user's grants. */
export async function clearStalledLocks(
  cluster: Cluster,
  target: Timestamp,
  backoff: Backoff,
  { start, end }: KeyRange,
): Promise<string | undefined> {
  const resolver = new LockResolver(cluster);
  let denial: string | undefined;
  const resolve = async (_: Backoff, locks: readonly LockInfo[]): Promise<boolean> => {
    let isClear = true;
    for (const own of byTransaction(locks)) {
      try {
        if ((await resolver.liveLocks(backoff, own, ZERO_TIMESTAMP)).length > 0) isClear = false;
      } catch (error) {
        if (!(error instanceof ClientError) || !error.message.startsWith(DENIED)) throw error;
        denial = `cannot clear a lock of transaction ${own[0]!.lockVersion}: ${error.message}`;
      }
    }
    return isClear;
  };
  const keys = { start, end };
  const selects = ({ key }: LockInfo): boolean => inRange(key, start, end);
  const places = cluster.keys.regionRange(keys);
  await clearLocks(cluster, target, () => backoff, places, selects, { keys, resolve });
  return denial;
}

function byTransaction(locks: readonly LockInfo[]): Iterable<readonly LockInfo[]> {
  const groups = new Map<bigint, LockInfo[]>();
  for (const found of locks) {
    const lock = { ...found, lockTtl: found.lockTtl + MISSING_PRIMARY_MS };
    if (groups.get(lock.lockVersion)?.push(lock) === undefined)
      groups.set(lock.lockVersion, [lock]);
  }
  return groups.values();
}
