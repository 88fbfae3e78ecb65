/**
 * Waits for a live lock in its store's queue. The wait ends when the lock is released, and the
 * deadlock detector knows of it. A prewrite or a read that only paused between attempts could wait
 * for a transaction that waits for its own locks, until one of the two timed out.
 */
import type { Timestamp } from "../../../engine/base/timestamp.ts";
import {
  Assertion,
  CheckSecondaryLocksRequest,
  type KeyError,
  Mutation,
  Op,
  PessimisticLockRequest,
} from "../../../engine/protocol/gen/kvrpcpb.ts";
import type { Backoff } from "../calls/backoff.ts";
import { type Cluster, REPEATABLE } from "../routing/cluster.ts";
import { ClientError } from "../errors.ts";
import { describeLock, keyFailure, lockConflict } from "./key-errors.ts";
import type { LiveLock } from "./resolver.ts";

/** A store lets a request wait this long for a lock before it answers. */
const WAIT_MS = 1000;
/** Left of an operation's time for that answer. */
const ANSWER_MS = 300;
/** A wait that has ended sooner is followed by a pause, so that no loop spins. */
const SHORTEST_MS = 5;

/** How long a request may wait for a lock that lives for `lifeMs`; 0 if no time is left for it. */
export const queueTimeMs = (backoff: Backoff, lifeMs: number): number =>
  Math.max(0, Math.floor(Math.min(WAIT_MS, lifeMs, backoff.timeoutMs(Infinity) - ANSWER_MS)));

/** For a read of the transaction that holds locks as `startTs`. Throws `deadlock`. */
export async function waitToRead(
  cluster: Cluster,
  backoff: Backoff,
  live: LiveLock,
  startTs: Timestamp,
): Promise<void> {
  const deadlock = await waitInQueue(cluster, backoff, live, startTs);
  if (deadlock !== undefined) throw keyFailure(deadlock);
}

/** For a prewrite of transaction `startTs`. Throws `conflict` in a deadlock. */
export async function waitToPrewrite(
  cluster: Cluster,
  backoff: Backoff,
  live: LiveLock,
  startTs: Timestamp,
): Promise<void> {
  if ((await waitInQueue(cluster, backoff, live, startTs)) === undefined) return;
  // A delayed copy of the prewrite could still complete an async commit. This forbids it.
  const { key } = live.lock;
  const { error, locks, commitTs } = await cluster.send(backoff, key, REPEATABLE, (context) => ({
    method: "KvCheckSecondaryLocks",
    request: CheckSecondaryLocksRequest.make({ context, keys: [key], startVersion: startTs }),
  }));
  if (error !== undefined) throw keyFailure(error);
  if (locks.length === 0 && commitTs === 0n) throw lockConflict(live.lock);
}

/** Returns the error if the wait would close a cycle. */
async function waitInQueue(
  cluster: Cluster,
  backoff: Backoff,
  { lock, ttlMs }: LiveLock,
  startTs: Timestamp,
): Promise<KeyError | undefined> {
  const { clock } = cluster.ports;
  backoff.noteLock(lock.lockVersion, ttlMs);
  const [begunMs, waitMs] = [clock.nowMs(), queueTimeMs(backoff, ttlMs)];
  backoff.noteFailure(describeLock(lock));
  // An old TiKV ignores `lock_only_if_exists`, and would take the lock.
  if (waitMs > 0 && cluster.stores.areRutile) {
    const { key } = lock;
    // The request only waits. It requires that the key both exists and does not, so it never takes
    // a lock.
    const fields = {
      mutations: [Mutation.make({ op: Op.PessimisticLock, key, assertion: Assertion.NotExist })],
      lockOnlyIfExists: true,
      returnValues: true,
      primaryLock: key,
      startVersion: startTs,
      forUpdateTs: startTs,
      waitTimeout: BigInt(waitMs),
    };
    try {
      const { errors } = await cluster.send(backoff, key, REPEATABLE, (context) => ({
        method: "KvPessimisticLock",
        request: PessimisticLockRequest.make({ context, ...fields }),
      }));
      if (errors[0]?.deadlock !== undefined) return errors[0];
    } catch (error) {
      // The user may have the right to read the key only.
      if (!(error instanceof ClientError) || error.reason !== "refused") throw error;
    }
  }
  if (clock.nowMs() - begunMs < SHORTEST_MS) await backoff.wait("lock_fast", describeLock(lock));
  return undefined;
}
