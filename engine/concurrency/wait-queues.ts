/**
 * Wait queues of pessimistic lock requests, by key, oldest transaction first. A release wakes the
 * first waiter. The others wake after a delay, when the first has probably locked the key, which
 * saves them a futile retry.
 */
import { assert } from "../base/assert.ts";
import type { Key } from "../base/bytes.ts";
import type { Ticket } from "../base/ids.ts";
import type { Timestamp } from "../base/timestamp.ts";
import * as tree from "../base/tree.ts";
import type { Tree } from "../base/tree.ts";
import type { LockInfo } from "../protocol/gen/kvrpcpb.ts";

export interface Waiter {
  readonly ticket: Ticket;
  /** The encoded key whose lock the request waits for. */
  readonly key: Key;
  /** The start timestamp of the waiting transaction. */
  readonly startTs: Timestamp;
  /** The lock that blocks the request. */
  readonly lock: LockInfo;
  /** The client's resource group tag, for diagnostics. */
  readonly tag: Uint8Array;
  /** Monotonic time at which the wait times out. */
  readonly until: number;
  /** Monotonic time of the request's delayed wake-up. */
  readonly retryAt: number;
  /** Set once the lock has been released. */
  readonly released: Released | undefined;
}

export interface Released {
  readonly startTs: Timestamp;
  /** 0 if the lock's transaction was rolled back. */
  readonly commitTs: Timestamp;
}

/** By encoded key, oldest transaction first; no empty lists. */
export type WaitQueues = Tree<readonly Waiter[]>;

export const noWaiters = (): WaitQueues => tree.empty();

export function add(queues: WaitQueues, waiter: Waiter): WaitQueues {
  assert(waiter.released === undefined, "a request waits only for a lock that is held");
  const queue = tree.get(queues, waiter.key) ?? [];
  const at = queue.findIndex(({ startTs }) => startTs > waiter.startTs);
  const place = at < 0 ? queue.length : at;
  const next = [...queue.slice(0, place), waiter, ...queue.slice(place)];
  return tree.set(queues, waiter.key, next);
}

export interface Woken {
  readonly queues: WaitQueues;
  readonly waiters: readonly Waiter[];
}

const NOBODY: readonly Waiter[] = [];

/**
 * The lock of `released` on `key` is gone: the oldest waiter tries again at once, the others after
 * `delayMs` unless they are woken before.
 */
export function wake(
  queues: WaitQueues,
  key: Key,
  released: Released,
  nowMs: number,
  delayMs: number,
): Woken {
  const queue = tree.get(queues, key);
  if (queue === undefined) return { queues, waiters: NOBODY };
  const [first, ...rest] = queue;
  assert(first !== undefined, "a wait queue is never empty");
  assert(first.key === key, "a waiter is in the queue of its key");
  assert(first.startTs <= (rest[0] ?? first).startTs, "the oldest transaction is woken first");
  const later = rest.map((waiter): Waiter => {
    const retryAt = Math.min(waiter.retryAt, nowMs + delayMs);
    return { ...waiter, retryAt, released };
  });
  return { queues: withQueue(queues, key, later), waiters: [{ ...first, released }] };
}

/** Removes the waiters whose delayed wake-up or timeout is due. */
export function due(queues: WaitQueues, nowMs: number): Woken {
  const woken: Waiter[] = [];
  let left = queues;
  for (const [key, queue] of tree.entries(queues)) {
    const staying = queue.filter(({ until, retryAt }) => until > nowMs && retryAt > nowMs);
    if (staying.length === queue.length) continue;
    for (const waiter of queue) if (!staying.includes(waiter)) woken.push(waiter);
    left = withQueue(left, key, staying);
  }
  return woken.length === 0 ? { queues, waiters: NOBODY } : { queues: left, waiters: woken };
}

/** Removes the waiters that `leave` selects. */
export function remove(queues: WaitQueues, leave: (waiter: Waiter) => boolean): Woken {
  const woken: Waiter[] = [];
  let left = queues;
  for (const [key, queue] of tree.entries(queues)) {
    const leaving = queue.filter(leave);
    if (leaving.length === 0) continue;
    woken.push(...leaving);
    left = withQueue(
      left,
      key,
      queue.filter((waiter) => !leaving.includes(waiter)),
    );
  }
  return { queues: left, waiters: woken };
}

const withQueue = (queues: WaitQueues, key: Key, queue: readonly Waiter[]): WaitQueues =>
  queue.length === 0 ? tree.remove(queues, key) : tree.set(queues, key, queue);

/** All waiters, in key order. */
export function* waiters(queues: WaitQueues): IterableIterator<Waiter> {
  for (const [, queue] of tree.entries(queues)) yield* queue;
}

/** The waiters on `key`, oldest transaction first. */
export const waitersAt = (queues: WaitQueues, key: Key): readonly Waiter[] =>
  tree.get(queues, key) ?? NOBODY;
