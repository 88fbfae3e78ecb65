/** A read's timestamp and isolation level, and the rule for when a lock conflicts with it. */
import { EMPTY_KEY, type Key } from "../../base/bytes.ts";
import { MAX_TIMESTAMP, physicalOf, Timestamp, ZERO_TIMESTAMP } from "../../base/timestamp.ts";
import { type Context, IsolationLevel, WriteConflict_Reason } from "../../protocol/gen/kvrpcpb.ts";
import type { Expiring } from "../expiry.ts";
import type { Lock } from "../record/lock.ts";
import { conflictWithVersion, type Refusal, lockInfoOf } from "../refusal.ts";

export interface Snapshot {
  readonly readTs: Timestamp;
  /**
   * SI reads the commits at or below `readTs`, and conflicts with locks that could still commit
   * there. RC ignores locks. RCCheckTS treats a newer version, or the lock of a put or delete, as a
   * write conflict.
   */
  readonly isolation: IsolationLevel;
  /** Transactions whose locks may be ignored: rolled back, or certain to commit above `readTs`. */
  readonly resolved: ReadonlySet<bigint>;
  /** Transactions that have committed at or below `readTs`, so their locks' values may be read. */
  readonly committed: ReadonlySet<bigint>;
  /** The store's estimate of the oracle's time. It decides expiry only at `MAX_TIMESTAMP`. */
  readonly oracleMs: number;
}

const NONE: ReadonlySet<bigint> = new Set();

export function snapshotOf(
  context: Context | undefined,
  version: bigint,
  oracleMs: number = 0,
): Snapshot {
  return {
    readTs: Timestamp(version),
    isolation: context?.isolationLevel ?? IsolationLevel.SI,
    resolved: setOf(context?.resolvedLocks),
    committed: setOf(context?.committedLocks),
    oracleMs,
  };
}

const setOf = (list: readonly bigint[] | undefined): ReadonlySet<bigint> =>
  list === undefined || list.length === 0 ? NONE : new Set(list);

/** True if the put has expired for a read at `snapshot`. */
export const hasExpired = ({ readTs, oracleMs }: Snapshot, { expiresAtMs }: Expiring): boolean =>
  expiresAtMs !== 0 && expiresAtMs <= (readTs === MAX_TIMESTAMP ? oracleMs : physicalOf(readTs));

/** True unless the isolation level ignores locks. */
export const checksLocks = (snapshot: Snapshot): boolean =>
  snapshot.isolation !== IsolationLevel.RC;

/**
 * The conflict between a read at `snapshot` and `lock` on the user key `key`, if any. `onePhase` is
 * true for the memory lock of a 1PC write, and for a follower read, which cannot rule that out.
 */
export function conflictOf(
  snapshot: Snapshot,
  key: Key,
  lock: Lock,
  onePhase: boolean = false,
): Refusal | undefined {
  if (!checksLocks(snapshot)) return undefined;
  if (lock.type === "lock" || lock.type === "pessimistic") return undefined;
  if (snapshot.resolved.has(lock.startTs)) return undefined;
  if (snapshot.isolation === IsolationLevel.RCCheckTS) {
    const reader = { startTs: snapshot.readTs, primary: lock.primary };
    const uncommitted = { commitTs: ZERO_TIMESTAMP, write: lock };
    return conflictWithVersion(reader, key, uncommitted, WriteConflict_Reason.RcCheckTs);
  }
  const { readTs } = snapshot;
  if (lock.startTs > readTs || lock.minCommitTs > readTs) return undefined;
  // A read at `MAX_TIMESTAMP` can be ordered before a transaction whose primary is still locked.
  // With async commit or 1PC, however, the transaction may have committed already.
  const mayBeCommitted = lock.secondaries !== undefined || onePhase;
  if (readTs === MAX_TIMESTAMP && key === lock.primary && !mayBeCommitted) return undefined;
  return { type: "locked", info: lockInfoOf(lock, key) };
}

/** The conflict of an RCCheckTS read with a version above its read ts. */
export function newerVersion({ readTs }: Snapshot, key: Key, commitTs: Timestamp): Refusal {
  const reader = { startTs: readTs, primary: EMPTY_KEY };
  const newer = { commitTs, write: { startTs: ZERO_TIMESTAMP } };
  return conflictWithVersion(reader, key, newer, WriteConflict_Reason.RcCheckTs);
}
