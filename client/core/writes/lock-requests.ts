/** The requests that take and release pessimistic locks. */
import type { Key } from "../../../engine/base/bytes.ts";
import { type Timestamp, ZERO_TIMESTAMP } from "../../../engine/base/timestamp.ts";
import {
  BatchRollbackRequest,
  type Context,
  type LockInfo,
  Mutation,
  Op,
  PessimisticLockRequest,
  PessimisticRollbackRequest,
} from "../../../engine/protocol/gen/kvrpcpb.ts";
import type { Backoff } from "../calls/backoff.ts";
import { forEachBatch, itself, sendAll, sizeOfKey } from "../routing/batches.ts";
import { type Cluster, REPEATABLE } from "../routing/cluster.ts";
import { MessageTooLarge } from "../calls/call-errors.ts";

/** A `wait_timeout` of 0 would mean the store's default. */
const NO_WAIT = -1n;

export interface Holder {
  readonly startTs: Timestamp;
  readonly primary: Key;
  /** Milliseconds since `startTs` that the locks live unless they are kept alive. */
  readonly ttlMs: () => number;
  /** Whether readers may raise its commit timestamp. The prewritten lock inherits this. */
  readonly isPushable: boolean;
}

export const lockRequest = (
  context: Context,
  { startTs, primary, ttlMs, isPushable }: Holder,
  keys: readonly Key[],
  forUpdateTs: Timestamp,
  waitMs: number,
): PessimisticLockRequest =>
  PessimisticLockRequest.make({
    context,
    mutations: keys.map((key) => Mutation.make({ op: Op.PessimisticLock, key })),
    primaryLock: primary,
    startVersion: startTs,
    lockTtl: ttlMs(),
    forUpdateTs,
    waitTimeout: waitMs > 0 ? BigInt(waitMs) : NO_WAIT,
    minCommitTs: isPushable ? forUpdateTs + 1n : ZERO_TIMESTAMP,
  });

export interface LockedBatches {
  /** The keys that were locked, and whether each has a value. */
  readonly granted: ReadonlyMap<Key, boolean>;
  /** A lock for which a store has refused a batch. */
  readonly blocker: LockInfo | undefined;
}

/** Locks `keys` without waiting, until a store refuses a batch. */
export async function lockBatches(
  cluster: Cluster,
  backoff: Backoff,
  holder: Holder,
  keys: readonly Key[],
  forUpdateTs: Timestamp,
): Promise<LockedBatches> {
  const granted = new Map<Key, boolean>();
  let blocker: LockInfo | undefined;
  let isRefused = false;
  await forEachBatch(cluster, backoff, keys, itself, sizeOfKey, async (own, { located, items }) => {
    if (isRefused) return [];
    try {
      const sent = await cluster.sendTo(own, located, REPEATABLE, (context) => ({
        method: "KvPessimisticLock",
        request: { ...lockRequest(context, holder, items, forUpdateTs, 0), checkExistence: true },
      }));
      if (sent.type === "moved") return items;
      const { errors, notFounds } = sent.response;
      blocker ??= errors[0]?.locked;
      if (errors.length > 0) isRefused = true;
      else items.forEach((key, i) => granted.set(key, notFounds[i] !== true));
    } catch (error) {
      // Each lock contains the primary key, so a batch can exceed the size of a Raft entry.
      if (!(error instanceof MessageTooLarge)) throw error;
      isRefused = true;
    }
    return [];
  });
  return { granted, blocker };
}

/**
 * Makes every lock request that was sent for `keys` fail if it arrives from now on. It writes
 * rollback records at an unused timestamp, which conflict with any earlier for-update ts.
 */
export async function fenceLocks(
  cluster: Cluster,
  backoff: Backoff,
  keys: readonly Key[],
): Promise<void> {
  const startVersion = await cluster.placement.timestamp(backoff);
  // If a store refuses a key here, the caller's own lock of that key reports the error.
  await sendAll<"KvBatchRollback">(cluster, backoff, keys, (context, batch) => ({
    method: "KvBatchRollback",
    request: BatchRollbackRequest.make({ context, startVersion, keys: batch }),
  }));
}

/**
 * Releases the transaction's locks on `keys` that were taken at or below `forUpdateTs`. Returns
 * false if a store has refused a batch.
 */
export async function unlock(
  cluster: Cluster,
  backoff: Backoff,
  keys: readonly Key[],
  startVersion: Timestamp,
  forUpdateTs: Timestamp,
): Promise<boolean> {
  const responses = await sendAll<"KVPessimisticRollback">(
    cluster,
    backoff,
    keys,
    (context, batch) => ({
      method: "KVPessimisticRollback",
      request: PessimisticRollbackRequest.make({ context, startVersion, forUpdateTs, keys: batch }),
    }),
  );
  return responses.every(({ errors }) => errors.length === 0);
}
