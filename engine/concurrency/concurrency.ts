/**
 * The concurrency manager: `max_ts`, and the locks of async-commit prewrites that are not applied
 * yet. A read raises `maxTs` and then checks the locks. A prewrite takes a timestamp above `maxTs`
 * and adds its locks in the same step. So one of the two always sees the other.
 */
import { assert } from "../base/assert.ts";
import type { Key } from "../base/bytes.ts";
import type { KeyRange } from "../base/range.ts";
import { type Timestamp, ZERO_TIMESTAMP, maxTimestamp } from "../base/timestamp.ts";
import * as tree from "../base/tree.ts";
import type { Tree } from "../base/tree.ts";
import type { Footprint } from "../mvcc/calls.ts";
import type { MemoryLock } from "../mvcc/evaluation.ts";
import { decodeKey } from "../mvcc/keys.ts";
import { type Snapshot, conflictOf } from "../mvcc/read/snapshot.ts";
import type { Refusal } from "../mvcc/refusal.ts";

export interface Concurrency {
  /** No read at a greater timestamp was answered here. */
  readonly maxTs: Timestamp;
  /** The locks, by encoded key. */
  readonly locks: Tree<MemoryLock>;
}

export const noConcurrency = (): Concurrency => ({ maxTs: ZERO_TIMESTAMP, locks: tree.empty() });

/** Raises `maxTs` for a read at `timestamp`. */
export function raise(concurrency: Concurrency, timestamp: Timestamp): Concurrency {
  const maxTs = maxTimestamp(concurrency.maxTs, timestamp);
  return maxTs === concurrency.maxTs ? concurrency : { maxTs, locks: concurrency.locks };
}

/** Makes locks visible to reads. Their keys are latched. */
export function show(concurrency: Concurrency, added: readonly MemoryLock[]): Concurrency {
  if (added.length === 0) return concurrency;
  const { maxTs, locks } = concurrency;
  const run = tree.edit(locks);
  for (const lock of added) {
    assert(
      lock.lock.minCommitTs > lock.lock.startTs,
      "a lock in memory has a calculated commit ts",
    );
    assert(run.set(lock.key, lock) === undefined, "a latched key has one lock in memory");
  }
  return { maxTs, locks: run.done() };
}

/** Removes locks whose entry was applied or dropped. */
export function forget(concurrency: Concurrency, gone: readonly MemoryLock[]): Concurrency {
  if (gone.length === 0) return concurrency;
  const { maxTs, locks } = concurrency;
  // The locks of one command come and go together.
  if (gone.length === locks.size && tree.get(locks, gone[0]!.key) === gone[0])
    return { maxTs, locks: tree.empty() };
  const run = tree.edit(locks);
  // Keys mostly ascend, and a leaf gives up its last entry fastest.
  for (let i = gone.length - 1; i >= 0; i--) {
    const removed = run.remove(gone[i]!.key);
    assert(
      removed === undefined || removed === gone[i],
      "a command removes only its own locks from memory",
    );
  }
  return { maxTs, locks: run.done() };
}

/**
 * The in-memory lock that blocks a read of `footprint`, if any. A follower (`byFollower`) cannot
 * know whether the lock's transaction has committed meanwhile.
 */
export function conflictWith(
  { locks }: Concurrency,
  snapshot: Snapshot,
  footprint: Footprint,
  byFollower: boolean = false,
): Refusal | undefined {
  if (locks.size === 0) return undefined;
  for (const { key, lock, onePhase } of within(locks, footprint)) {
    const refusal = conflictOf(snapshot, userKey(key), lock, onePhase || byFollower);
    if (refusal !== undefined) return refusal;
  }
  return undefined;
}

function within(locks: Tree<MemoryLock>, footprint: Footprint): Iterable<MemoryLock> {
  if (footprint.type === "range") return inRange(locks, footprint.range);
  const found: MemoryLock[] = [];
  for (const key of footprint.keys) {
    const lock = tree.get(locks, key);
    if (lock !== undefined) found.push(lock);
  }
  return found;
}

function* inRange(locks: Tree<MemoryLock>, { start, end }: KeyRange): Iterable<MemoryLock> {
  for (const [, lock] of tree.entries(locks, start, end)) yield lock;
}

function userKey(key: Key): Key {
  const decoded = decodeKey(key);
  assert(decoded !== undefined, "a lock in memory is on a key that was encoded here");
  return decoded;
}
