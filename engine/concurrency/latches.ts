/**
 * Latches serialize commands on the same keys in order of arrival. A command joins the queues of
 * all its keys at once and runs when it is first in each, so latches cannot deadlock.
 */
import { assert } from "../base/assert.ts";
import type { Key } from "../base/bytes.ts";
import type { Ticket } from "../base/ids.ts";
import * as idMap from "../base/id-map.ts";
import * as tree from "../base/tree.ts";
import type { Tree } from "../base/tree.ts";

export interface Latches {
  /** The queue of each key. Its first ticket holds the latch. */
  readonly queues: Tree<readonly Ticket[]>;
  /** The holders, by ticket. */
  readonly holders: idMap.IdMap<Holder>;
}

interface Holder {
  readonly ticket: Ticket;
  readonly keys: readonly Key[];
  /** The number of latches that the command still waits for. */
  readonly missing: number;
}

export const noLatches = (): Latches => ({ queues: tree.empty(), holders: idMap.empty() });

/** Puts `ticket` into the queues of `keys`. `granted` says whether it has all of them at once. */
export function acquire(
  latches: Latches,
  ticket: Ticket,
  keys: readonly Key[],
): { readonly latches: Latches; readonly granted: boolean } {
  assert(idMap.get(latches.holders, ticket) === undefined, "a call takes its latches once");
  assert(latches.holders.size > 0 || latches.queues.size === 0, "no latch outlasts its holders");
  const queues = tree.edit(latches.queues);
  const unique: Key[] = [];
  const alone = [ticket];
  let missing = 0;
  for (const key of keys) {
    // Most keys are free, and take one search.
    const queue = queues.set(key, alone);
    if (queue?.at(-1) === ticket) {
      queues.set(key, queue);
      continue;
    }
    unique.push(key);
    if (queue === undefined) continue;
    missing += 1;
    queues.set(key, [...queue, ticket]);
  }
  const holders = idMap.set(latches.holders, ticket, { ticket, keys: unique, missing });
  return { latches: { queues: queues.done(), holders }, granted: missing === 0 };
}

/** Takes `ticket` out of all queues. `granted` are those that have all their keys now, in order. */
export function release(
  latches: Latches,
  ticket: Ticket,
): { readonly latches: Latches; readonly granted: readonly Ticket[] } {
  const holder = idMap.get(latches.holders, ticket);
  assert(holder !== undefined, "only the holder of latches releases them");
  assert(
    latches.holders.size > 1 || holder.missing === 0,
    "a call waits only for the latches of another",
  );
  assert(
    latches.holders.size > 1 || latches.queues.size === holder.keys.length,
    "the only holder has every latch",
  );
  if (latches.holders.size === 1) return { latches: noLatches(), granted: [] };
  const queues = tree.edit(latches.queues);
  let holders = idMap.remove(latches.holders, ticket);
  const granted: Ticket[] = [];
  // Keys mostly ascend, and a leaf gives up its last entry fastest.
  for (let i = holder.keys.length - 1; i >= 0; i--) {
    const key = holder.keys[i]!;
    const queue = queues.remove(key);
    assert(queue !== undefined, "a holder is in the queues of its keys");
    assert(
      queue[0] === ticket || (holder.missing > 0 && queue.length > 1),
      "only a waiting call is behind another in a queue",
    );
    if (queue.length === 1) continue;
    const left = queue.filter((other) => other !== ticket);
    assert(left.length === queue.length - 1, "a call is in the queue of a key once");
    queues.set(key, left);
    if (queue[0] !== ticket) continue;
    const next = left[0]!;
    const waiting = idMap.get(holders, next);
    assert(waiting !== undefined && waiting.missing > 0, "a waiting call lacks a latch");
    holders = idMap.set(holders, next, { ...waiting, missing: waiting.missing - 1 });
    if (waiting.missing === 1) granted.push(next);
  }
  if (granted.length > 1) granted.sort((a, b) => a - b);
  return { latches: { queues: queues.done(), holders }, granted };
}

/** Whether `ticket` has all the latches that it has asked for. */
export const holdsAll = ({ holders }: Latches, ticket: Ticket): boolean =>
  idMap.get(holders, ticket)?.missing === 0;

/** True if no latch is held. */
export const isIdle = (latches: Latches): boolean => latches.holders.size === 0;
