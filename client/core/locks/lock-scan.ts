/** Scans a region for old locks, and resolves those whose transactions have ended. */
import { EMPTY_KEY, type Key, keyAfter } from "../../../engine/base/bytes.ts";
import { encodedKeyspaceRange } from "../../../engine/base/keyspace.ts";
import { EVERYWHERE, type KeyRange } from "../../../engine/base/range.ts";
import { Timestamp, ZERO_TIMESTAMP } from "../../../engine/base/timestamp.ts";
import { type LockInfo, ScanLockRequest } from "../../../engine/protocol/gen/kvrpcpb.ts";
import type { Backoff } from "../calls/backoff.ts";
import { type Cluster, type Located, REPEATABLE } from "../routing/cluster.ts";
import { keyFailure } from "./key-errors.ts";
import { LockResolver } from "./resolver.ts";

const LOCKS_PER_PAGE = 256;

export interface ClearedLocks {
  /** The start timestamp of the oldest running transaction whose lock was found. */
  readonly oldest: Timestamp | undefined;
  /** The number of locks that were resolved. */
  readonly cleared: number;
}

/** Which keys a scan reads, and how it resolves their locks. */
export interface LockScope {
  /** User keys. No request reads beyond them, because the caller may have no grant there. */
  readonly keys: KeyRange;
  /** After "recheck", the locks that are left count as alive. "stop" ends the whole scan. */
  readonly resolve: (
    backoff: Backoff,
    locks: readonly LockInfo[],
  ) => Promise<"next" | "recheck" | "stop">;
}

export interface LockQuery extends LockScope {
  /** Locks of transactions that started above this timestamp are ignored. */
  readonly target: Timestamp;
  readonly selects: (lock: LockInfo) => boolean;
}

export const NO_LOCKS: ClearedLocks = { oldest: undefined, cleared: 0 };

export const sumOf = (a: ClearedLocks, b: ClearedLocks): ClearedLocks => ({
  oldest: older(a.oldest, b.oldest),
  cleared: a.cleared + b.cleared,
});

const older = (a: Timestamp | undefined, b: Timestamp | undefined): Timestamp | undefined =>
  a === undefined || (b !== undefined && b < a) ? b : a;

/** Whether a region that ends at `regionEnd` is the last one of the range. */
export const endsRange = (regionEnd: Key, { end }: KeyRange): boolean =>
  regionEnd === EMPTY_KEY || (end !== EMPTY_KEY && regionEnd >= end);

/** Returns the region keys of `keyspace`, or else those of the client's keyspace or cluster. */
export async function regionKeysOf(
  { placement }: Cluster,
  backoff: Backoff,
  keyspace?: number,
): Promise<KeyRange> {
  const id = keyspace ?? (await placement.keyspace(backoff));
  return id === undefined ? EVERYWHERE : encodedKeyspaceRange("transactional", id);
}

/** The scope that reads whole regions and leaves running transactions alone. */
export function wholeRegions(cluster: Cluster): LockScope {
  const resolver = new LockResolver(cluster);
  return {
    keys: EVERYWHERE,
    resolve: async (backoff, locks) =>
      (await resolver.resolve(backoff, locks, ZERO_TIMESTAMP)) === 0 ? "next" : "recheck",
  };
}

/** Clears the regions that overlap `regionKeys` in order. `gc-scan.ts` serves large ranges. */
export async function clearLocks(
  cluster: Cluster,
  target: Timestamp,
  newBackoff: () => Backoff,
  regionKeys?: KeyRange,
  selects: LockQuery["selects"] = () => true,
  scope: LockScope = wholeRegions(cluster),
): Promise<ClearedLocks> {
  const range = regionKeys ?? (await regionKeysOf(cluster, newBackoff()));
  const query = { ...scope, target, selects };
  let total = NO_LOCKS;
  // All attempts at one region share a time limit.
  for (let { start } = range, backoff = newBackoff(); ;) {
    const located = await cluster.locatePlace(backoff, start);
    const result = await clearRegion(cluster, query, located, backoff);
    if (result === "moved") continue;
    if (result === "stop") return total;
    total = sumOf(total, result);
    start = located.route.region.endKey;
    if (endsRange(start, range)) return total;
    backoff = newBackoff();
  }
}

/**
 * Clears one region. After "moved" the caller must locate it again. `beforeScan` is called with the
 * store of each request for locks, and may throw to prevent it.
 */
export async function clearRegion(
  cluster: Cluster,
  { target, selects, keys, resolve }: LockQuery,
  located: Located,
  backoff: Backoff,
  beforeScan?: (storeId: number | undefined) => void,
): Promise<ClearedLocks | "stop" | "moved"> {
  // An empty `startKey` means the region's start, which need not be a valid transactional key.
  const scanPage = async (startKey: Key): Promise<readonly LockInfo[] | "moved"> => {
    const fields = { maxVersion: target, startKey, endKey: keys.end, limit: LOCKS_PER_PAGE };
    for (;;) {
      const sent = await cluster.sendTo<"KvScanLock">(backoff, located, REPEATABLE, (context) => {
        beforeScan?.(context.peer?.storeId);
        return { method: "KvScanLock", request: ScanLockRequest.make({ context, ...fields }) };
      });
      if (sent.type === "moved") return "moved";
      const { error, locks } = sent.response;
      if (error === undefined) return locks;
      if (error.locked === undefined) throw keyFailure(error);
      await backoff.wait("lock_fast", "a lock is still being replicated");
    }
  };
  let { oldest, cleared } = NO_LOCKS;
  for (let startKey = keys.start; ;) {
    const locks = await scanPage(startKey);
    if (locks === "moved") return locks;
    const last = locks.at(-1);
    if (last === undefined) return { oldest, cleared };
    const selected = locks.filter(selects);
    const verdict = await resolve(backoff, selected);
    if (verdict === "stop") return verdict;
    const left = verdict === "next" ? [] : await scanPage(startKey);
    if (left === "moved") return left;
    const alive = left.filter((lock) => lock.key <= last.key && selects(lock));
    for (const { lockVersion } of alive) oldest = older(oldest, Timestamp(lockVersion));
    cleared += Math.max(0, selected.length - alive.length);
    if (locks.length < LOCKS_PER_PAGE) return { oldest, cleared };
    startKey = keyAfter(last.key);
  }
}
