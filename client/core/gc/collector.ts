/**
 * A round of garbage collection. It chooses a target timestamp, resolves the locks that ended
 * transactions have left up to it, and advances PD's safe points. Each store then removes old
 * versions by itself. Rounds may be interrupted or run concurrently, because any client may resolve
 * a lock, and safe points never decrease.
 *
 * One successful scan of a range is enough, however long the round takes. A lock that is written
 * later belongs to a transaction that commits above the target: the scan raises the store's
 * `max_ts` for async commits, and other commits get their timestamps after their last prewrite.
 */
import { keyspaceOf, NULL_KEYSPACE_ID } from "../../../engine/base/keyspace.ts";
import type { KeyRange } from "../../../engine/base/range.ts";
import {
  composeTimestamp,
  MAX_TIMESTAMP,
  maxTimestamp,
  minTimestamp,
  physicalOf,
  Timestamp,
} from "../../../engine/base/timestamp.ts";
import type { GcScope } from "../../../engine/protocol/collector.ts";
import type { LockInfo } from "../../../engine/protocol/gen/kvrpcpb.ts";
import { Backoff } from "../calls/backoff.ts";
import type { Cluster } from "../routing/cluster.ts";
import { type ClearedLocks, regionKeysOf, wholeRegions } from "../locks/lock-scan.ts";
import { scanRanges } from "./gc-scan.ts";
import type { SafePoints } from "../pd/safe-points.ts";
import type { Signal } from "../ports.ts";

/** The settings of GC. Their defaults are TiDB's. */
export interface CollectionPlan {
  /** How long old versions are kept. */
  readonly lifeTimeMs: number;
  /** The time between two rounds. */
  readonly intervalMs: number;
  /** The longest time for which a running transaction holds back the transaction safe point. */
  readonly longestMs: number;
}

const MINUTE_MS = 60_000;

export const DEFAULT_PLAN: CollectionPlan = {
  lifeTimeMs: 10 * MINUTE_MS,
  intervalMs: 10 * MINUTE_MS,
  longestMs: 24 * 60 * MINUTE_MS,
};

export type { GcScope };

/** The result of a round. */
export interface Round extends ClearedLocks {
  /** The safe points after the round. */
  readonly points: SafePoints;
  /** The safe points reach this timestamp unless a transaction, barrier or limit holds them. */
  readonly target: Timestamp;
}

/** Mutable: lets `collect` continue the last round of a scope. It starts as an empty object. */
export interface GcProgress {
  last?: LastRound | undefined;
}

interface LastRound {
  readonly scope: GcScope;
  readonly target: Timestamp;
  /** The ranges of region keys that may still have locks up to `target`. */
  readonly remaining: readonly KeyRange[];
  readonly hasFailed: boolean;
}

/** The time limit for one region or one call to PD, with all retries. */
const TIME_LIMIT_MS = 60_000;

/** Returns the target of a round that starts at `now`, or undefined if none is due. */
export function targetOf(
  now: Timestamp,
  { garbage }: SafePoints,
  { lifeTimeMs, intervalMs }: CollectionPlan,
): Timestamp | undefined {
  const targetMs = Math.floor(physicalOf(now) - lifeTimeMs);
  return targetMs > 0 && targetMs >= physicalOf(garbage) + intervalMs
    ? timestampAt(targetMs)
    : undefined;
}

/**
 * Runs or continues a round if one is due. `cluster` must use transactional keys. The life time
 * counts back from the oracle's time or from `wallMs`, whichever is earlier. If a region fails, the
 * call throws and moves no safe point.
 */
export async function collect(
  cluster: Cluster,
  plan: CollectionPlan,
  signal: Signal | undefined,
  scope: GcScope = {},
  wallMs: number = Number.POSITIVE_INFINITY,
  progress: GcProgress = {},
): Promise<Round | undefined> {
  const { keyspace, requested, limit = MAX_TIMESTAMP } = scope;
  const newBackoff = (): Backoff => new Backoff(cluster.ports, TIME_LIMIT_MS, signal);
  const before = await cluster.placement.safePoints(newBackoff(), keyspace);
  const oracleNow = await cluster.placement.timestamp(newBackoff());
  const now = wallMs < physicalOf(oracleNow) ? timestampAt(wallMs) : oracleNow;
  const due = requested ?? targetOf(now, before, plan);
  if (due === undefined) return undefined;

  const { last } = progress;
  const continues = last !== undefined && shouldContinue(last, scope, due, before, plan);
  const target = continues ? last.target : due;
  const ranges = continues ? last.remaining : [await regionKeysOf(cluster, newBackoff(), keyspace)];
  const selects = (lock: LockInfo): boolean => isInScope(lock, scope);
  const query = { ...wholeRegions(cluster), target, selects };
  const scanned = await scanRanges(cluster, query, ranges, newBackoff);
  const { oldest, cleared, remaining, failure } = scanned;
  progress.last = { scope, target, remaining, hasFailed: failure !== undefined };
  if (failure !== undefined) throw failure;

  const belowLocks = oldest === undefined ? target : Timestamp(oldest - 1n);
  // A transaction that runs for too long loses its snapshot, but its locks still keep the versions.
  const oldestAllowed = timestampAt(physicalOf(target) - plan.longestMs);
  const wanted = {
    transaction: minTimestamp(maxTimestamp(belowLocks, oldestAllowed), limit),
    garbage: minTimestamp(belowLocks, limit),
  };
  const points = await advanceSafePoints(cluster, before, wanted, newBackoff, keyspace);
  return { points, target, oldest, cleared };
}

/**
 * A round that has failed continues until it succeeds. One whose safe points were held back
 * continues for one interval, and then makes way for a round that resolves newer locks.
 */
function shouldContinue(
  last: LastRound,
  scope: GcScope,
  due: Timestamp,
  { garbage }: SafePoints,
  { intervalMs }: CollectionPlan,
): boolean {
  if (last.target <= garbage || last.target > due || !includes(last.scope, scope)) return false;
  return last.hasFailed || physicalOf(due) < physicalOf(last.target) + intervalMs;
}

/** Whether a scan for `earlier` has selected all the locks that one for `later` would. */
const includes = (earlier: GcScope, later: GcScope): boolean =>
  earlier.keyspace === later.keyspace &&
  earlier.requested === later.requested &&
  [...(earlier.excluded ?? [])].every((id) => later.excluded?.has(id) === true);

function isInScope({ key, lockVersion }: LockInfo, scope: GcScope): boolean {
  const { keyspace, excluded, requested } = scope;
  // TiDB's safe point is the start of its oldest running transaction, which commits above it.
  if (lockVersion === requested) return false;
  const id = keyspaceOf("transactional", key) ?? NULL_KEYSPACE_ID;
  return keyspace === undefined ? excluded?.has(id) !== true : id === keyspace;
}

/** PD stops the transaction safe point at a barrier, and the GC safe point must not pass it. */
async function advanceSafePoints(
  { placement }: Cluster,
  current: SafePoints,
  wanted: SafePoints,
  newBackoff: () => Backoff,
  keyspace: number | undefined,
): Promise<SafePoints> {
  const transaction =
    wanted.transaction > current.transaction
      ? await placement.advanceTransactions(newBackoff(), wanted.transaction, keyspace)
      : current.transaction;
  const allowed = minTimestamp(wanted.garbage, transaction);
  const garbage =
    allowed > current.garbage
      ? await placement.advanceGarbage(newBackoff(), allowed, keyspace)
      : current.garbage;
  return { transaction, garbage };
}

const timestampAt = (ms: number): Timestamp => composeTimestamp(Math.max(0, Math.floor(ms)), 0);
