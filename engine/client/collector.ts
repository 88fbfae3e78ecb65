/**
 * One round of garbage collection over the whole cluster: clears away the locks of all transactions
 * that are over and old, then lets the placement driver move its safe points, upon which each store
 * collects by itself. Rounds may be broken off at any moment and may run side by side: locks are
 * cleared by whoever meets them, and safe points never go back.
 *
 * A region is looked at once. A lock that comes to it later belongs to a transaction that will
 * commit above the round's target: asking for locks up to a timestamp raises what the store lets
 * commits calculate, and any other commit draws its timestamp after its last lock.
 */
import { EMPTY_KEY, type Key, keyAfter } from "../base/bytes.ts";
import {
  composeTimestamp,
  MAX_TIMESTAMP,
  maxTimestamp,
  minTimestamp,
  physicalOf,
  Timestamp,
  ZERO_TIMESTAMP,
} from "../base/timestamp.ts";
import { type LockInfo, ScanLockRequest } from "../protocol/gen/kvrpcpb.ts";
import type { GcScope } from "../protocol/collector.ts";
import { Backoff } from "./backoff.ts";
import { type Cluster, type Located, REPEATABLE } from "./cluster.ts";
import { keyFailure } from "./key-errors.ts";
import type { SafePoints } from "./placement.ts";
import type { Signal } from "./ports.ts";
import { LockResolver } from "./resolver.ts";
import { encodedKeyspaceRange, keyspaceOf, NULL_KEYSPACE_ID } from "../base/keyspace.ts";
import type { KeyRange } from "../base/range.ts";

/** When to collect, and what. The defaults and their names are TiDB's. */
export interface CollectionPlan {
  /** Versions are kept for so long, in milliseconds. */
  readonly lifeTimeMs: number;
  /** Between two moves of the safe point. */
  readonly intervalMs: number;
  /** A transaction that keeps its locks alive holds the safe point back for so long at most. */
  readonly longestMs: number;
}

const MINUTE_MS = 60_000;

export const DEFAULT_PLAN: CollectionPlan = {
  lifeTimeMs: 10 * MINUTE_MS,
  intervalMs: 10 * MINUTE_MS,
  longestMs: 24 * 60 * MINUTE_MS,
};

export type { GcScope };

/** What a round has come to. */
export interface Round {
  /** As they are now. */
  readonly points: SafePoints;
  /** Where the round wanted them. */
  readonly target: Timestamp;
  /** The start of the oldest transaction at or below the target that is alive, if one is. */
  readonly oldest: Timestamp | undefined;
  /** Locks of transactions that were over. */
  readonly cleared: number;
}

/** Locks that one call asks for. */
const PAGE = 256;
/** What one region, or one question to the placement driver, may take. */
const STEP_MS = 60_000;

/** Where the safe point should be; undefined while it is not time to move it. */
export function targetOf(
  now: Timestamp,
  { garbage }: SafePoints,
  { lifeTimeMs, intervalMs }: CollectionPlan,
): Timestamp | undefined {
  const wanted = Math.floor(physicalOf(now) - lifeTimeMs);
  return wanted > 0 && wanted >= physicalOf(garbage) + intervalMs
    ? composeTimestamp(wanted, 0)
    : undefined;
}

/**
 * Runs a round if it is time for one. `cluster` must be one of transactional keys. The life time
 * counts from `wallMs` if the oracle is ahead of that. `previous` is the target of the last round,
 * for a scope whose `limit` keeps the safe point from showing it.
 */
export async function collect(
  cluster: Cluster,
  plan: CollectionPlan,
  signal: Signal | undefined,
  { keyspace, excluded, requested, limit = MAX_TIMESTAMP }: GcScope = {},
  wallMs: number = Number.POSITIVE_INFINITY,
  previous: Timestamp = ZERO_TIMESTAMP,
): Promise<Round | undefined> {
  const step = (): Backoff => new Backoff(cluster.ports, STEP_MS, signal);
  const points = await cluster.placement.safePoints(step(), keyspace);
  const now = await cluster.placement.timestamp(step());
  const clock =
    wallMs < physicalOf(now) ? composeTimestamp(Math.max(0, Math.floor(wallMs)), 0) : now;
  const garbage = maxTimestamp(points.garbage, previous);
  const target = requested ?? targetOf(clock, { ...points, garbage }, plan);
  if (target === undefined) return undefined;
  const range = keyspace === undefined ? undefined : rangeOf(keyspace);
  const selects = ({ key, lockVersion }: LockInfo): boolean => {
    // TiDB's point is the start of its oldest running transaction, which commits above it.
    if (lockVersion === requested) return false;
    const id = keyspaceOf("transactional", key) ?? NULL_KEYSPACE_ID;
    return keyspace === undefined ? excluded?.has(id) !== true : id === keyspace;
  };
  const { oldest, cleared } = await clearLocks(cluster, target, step, range, selects);
  const bound = oldest === undefined ? target : Timestamp(oldest - 1n);
  const longest = composeTimestamp(Math.max(0, Math.floor(physicalOf(target) - plan.longestMs)), 0);
  const wanted = minTimestamp(maxTimestamp(bound, longest), limit);
  const moved = await advance(cluster, points, wanted, minTimestamp(bound, limit), step, keyspace);
  return { points: moved, target, oldest, cleared };
}

/** Moves the points: that of transactions to `wanted`, that of garbage no further than `bound`. */
async function advance(
  { placement }: Cluster,
  points: SafePoints,
  wanted: Timestamp,
  bound: Timestamp,
  step: () => Backoff,
  keyspace: number | undefined,
): Promise<SafePoints> {
  const transaction =
    wanted > points.transaction
      ? await placement.advanceTransactions(step(), wanted, keyspace)
      : points.transaction;
  const allowed = minTimestamp(bound, transaction);
  const garbage =
    allowed > points.garbage
      ? await placement.advanceGarbage(step(), allowed, keyspace)
      : points.garbage;
  return { transaction, garbage };
}

interface Clearing {
  readonly oldest: Timestamp | undefined;
  readonly cleared: number;
}

const EVERYWHERE = { start: EMPTY_KEY, end: EMPTY_KEY } as const;

const rangeOf = (keyspace: number | undefined): KeyRange =>
  keyspace === undefined ? EVERYWHERE : encodedKeyspaceRange("transactional", keyspace);

/** For a caller that may read only some keys, and has its own way to resolve their locks. */
export interface LockScope {
  /** In the user's form. No request scans beyond them. */
  readonly keys: KeyRange;
  /** With "recheck" the locks that are left are counted as alive. "stop" ends the whole scan. */
  readonly resolve: (
    backoff: Backoff,
    locks: readonly LockInfo[],
  ) => Promise<"next" | "recheck" | "stop">;
}

/**
 * Clears away what is over of all locks up to `target`, region by region, in those that lie between
 * two places (`Cluster.locatePlace`).
 */
export async function clearLocks(
  cluster: Cluster,
  target: Timestamp,
  step: () => Backoff,
  places?: KeyRange,
  selects: (lock: LockInfo) => boolean = () => true,
  given?: LockScope,
): Promise<Clearing> {
  const { placement } = cluster;
  const own = placement.keyspaceName === undefined ? undefined : await placement.keyspace(step());
  const { start, end } = places ?? rangeOf(own);
  const resolver = new LockResolver(cluster);
  const scope: LockScope = given ?? {
    keys: EVERYWHERE,
    resolve: async (backoff, locks) =>
      (await resolver.resolve(backoff, locks, ZERO_TIMESTAMP)) === 0 ? "next" : "recheck",
  };
  let oldest: Timestamp | undefined;
  let cleared = 0;
  let place = start;
  // All attempts at one region share a time limit.
  for (let backoff = step(); ;) {
    const located = await cluster.locatePlace(backoff, place);
    const region = await clearRegion(cluster, scope, target, located, backoff, selects);
    if (region === undefined) continue;
    if (region === "stop") return { oldest, cleared };
    backoff = step();
    cleared += region.cleared;
    oldest = older(oldest, region.oldest);
    place = located.route.region.endKey;
    if (place === EMPTY_KEY || (end !== EMPTY_KEY && place >= end)) return { oldest, cleared };
  }
}

const older = (a: Timestamp | undefined, b: Timestamp | undefined): Timestamp | undefined =>
  a === undefined || (b !== undefined && b < a) ? b : a;

/** The same in one region; undefined where it is another one meanwhile. */
async function clearRegion(
  cluster: Cluster,
  { keys, resolve }: LockScope,
  target: Timestamp,
  located: Located,
  backoff: Backoff,
  selects: (lock: LockInfo) => boolean,
): Promise<Clearing | "stop" | undefined> {
  /** An empty start is that of the region: its bounds need not be keys of transactions. */
  const page = async (startKey: Key): Promise<readonly LockInfo[] | undefined> => {
    const fields = { maxVersion: target, startKey, endKey: keys.end, limit: PAGE };
    for (;;) {
      const sent = await cluster.sendTo(backoff, located, REPEATABLE, (context) => ({
        method: "KvScanLock",
        request: ScanLockRequest.make({ context, ...fields }),
      }));
      if (sent.type === "moved") return undefined;
      const { error, locks } = sent.response;
      if (error === undefined) return locks;
      // It is being written, and will be seen.
      if (error.locked === undefined) throw keyFailure(error);
      await backoff.wait("lock_fast", "a lock is still being replicated");
    }
  };
  let oldest: Timestamp | undefined;
  let cleared = 0;
  for (let startKey = keys.start; ;) {
    const locks = await page(startKey);
    if (locks === undefined) return undefined;
    const last = locks.at(-1);
    if (last === undefined) return { oldest, cleared };
    const selected = locks.filter(selects);
    const verdict = await resolve(backoff, selected);
    if (verdict === "stop") return verdict;
    const left = verdict === "next" ? [] : await page(startKey);
    if (left === undefined) return undefined;
    const alive = left.filter((lock) => lock.key <= last.key && selects(lock));
    for (const { lockVersion } of alive) oldest = older(oldest, Timestamp(lockVersion));
    cleared += Math.max(0, selected.length - alive.length);
    if (locks.length < PAGE) return { oldest, cleared };
    startKey = keyAfter(last.key);
  }
}
