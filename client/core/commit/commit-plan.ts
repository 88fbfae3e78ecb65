/** Decides under which start ts, primary and locks a transaction's writes are committed. */
import { assert } from "../../../engine/base/assert.ts";
import type { Key } from "../../../engine/base/bytes.ts";
import type { KeyRange } from "../../../engine/base/range.ts";
import type { Timestamp } from "../../../engine/base/timestamp.ts";
import type { CommitCondition } from "../calls/schema-leases.ts";
import type { Buffer, Write } from "../writes/buffer.ts";
import type { Heartbeat } from "../writes/heartbeat.ts";
import type { PessimisticLocks } from "../writes/locking.ts";
import { bytesOfWrites } from "./mutations.ts";
import type { ReadValidation } from "./read-validation.ts";
import type { RetryLocks } from "./retry-locks.ts";
import type { SerializableReads, Validate } from "./serializable.ts";
import type { TransactionOptions } from "../writes/transaction-options.ts";

/** All keys of the range are deleted, of which the buffer has only the first. */
export interface DeletedRange extends KeyRange {
  /** The number of keys in the range. */
  readonly keys: number;
}

export interface CommitPlan {
  readonly deletion?: DeletedRange | undefined;
  readonly startTs: Timestamp;
  readonly primary: Key;
  readonly writes: readonly (readonly [Key, Write])[];
  /** For a lock that is sent now. */
  readonly ttlMs: () => number;
  readonly asyncCommit: boolean;
  readonly onePhase: boolean;
  /** The for-update ts of a pessimistic transaction; 0 for an optimistic one. */
  readonly forUpdateTs: Timestamp;
  readonly isLocked: (key: Key) => boolean;
  /** Called when the primary is prewritten, because its lock decides how long all others live. */
  readonly primaryLocked: () => void;
  readonly validate: Validate | undefined;
  readonly conditions: readonly CommitCondition[];
}

/** The dependencies of a transaction that has writes. */
export interface Committing {
  readonly startTs: Timestamp;
  readonly options: TransactionOptions;
  readonly buffer: Buffer;
  readonly locks: PessimisticLocks;
  readonly heartbeat: Heartbeat;
  readonly reads: ReadValidation | undefined;
  readonly serializable: SerializableReads | undefined;
  readonly conditions: CommitCondition[];
  /** `txn/store-deletes.ts` sets it before the commit. */
  deletion?: DeletedRange;
}

/**
 * Starts the heartbeats of the commit. `lockedPrimary` is that of a pessimistic transaction. `held`
 * is undefined also if those locks have expired: the commit is then an ordinary optimistic one.
 */
export function planOf(
  dependencies: Committing,
  lockedPrimary: Key | undefined,
  held: RetryLocks | undefined,
): CommitPlan {
  const { options, buffer, serializable } = dependencies;
  const { startTs, locks, heartbeat } = held ?? dependencies;
  for (const key of held?.keys ?? []) buffer.set(key, { type: "lock" });
  const writes = buffer.all();
  const primary = held?.keys[0] ?? lockedPrimary ?? writes[0]?.[0];
  assert(primary !== undefined && buffer.get(primary) !== undefined, "the primary is written");
  // Undefined if the prewrite itself fails on any change of what was read.
  const onClient = serializable?.onClient?.toValidate(serializable);
  const validate = both(serializable?.validation(startTs), onClient?.validation(startTs));
  const expiry = serializable?.expiryCondition();
  const clientExpiry = onClient?.expiryCondition();
  if (clientExpiry !== undefined) dependencies.conditions.push(clientExpiry);
  return {
    startTs,
    primary,
    writes,
    deletion: dependencies.deletion,
    ttlMs: heartbeat.startCommit(primary, writes.length, bytesOfWrites(writes)),
    asyncCommit: options.asyncCommit ?? true,
    onePhase: options.onePC ?? true,
    forUpdateTs: locks.forUpdateTs,
    isLocked: (key) => locks.has(key),
    primaryLocked: () => heartbeat.onPrimaryLocked(),
    conditions: expiry ? [expiry, ...dependencies.conditions] : dependencies.conditions,
    validate:
      validate &&
      ((backoff, commitTs) => {
        heartbeat.start(primary);
        return validate(backoff, commitTs);
      }),
  };
}

const both = (first: Validate | undefined, second: Validate | undefined): Validate | undefined =>
  first && second
    ? (backoff, commitTs) => first(backoff, commitTs).then(() => second(backoff, commitTs))
    : (first ?? second);
