/** Latches give one write at a time the right to evaluate and replicate a key. */
import { acquire, release } from "../../concurrency/latches.ts";
import type { LocksTurn } from "./turn.ts";
import { Ticket } from "../../base/ids.ts";
import type { Key } from "../../base/bytes.ts";
import { assert } from "../../base/assert.ts";
import * as idMap from "../../base/id-map.ts";

/** False if the write has to wait. A later `releaseLatches` then returns its ticket. */
export function acquireLatches(
  { locks }: LocksTurn,
  ticket: Ticket,
  keys: readonly Key[],
): boolean {
  assert(!idMap.has(locks.latches.holders, ticket), "a write holds one set of latches");
  const { latches, granted } = acquire(locks.latches, ticket, keys);
  locks.latches = latches;
  return granted;
}

export const hasLatches = ({ locks }: LocksTurn, ticket: Ticket): boolean =>
  idMap.has(locks.latches.holders, ticket);

/** Returns the waiting writes that now hold all their latches. */
export function releaseLatches({ locks }: LocksTurn, ticket: Ticket): readonly Ticket[] {
  const { latches, granted } = release(locks.latches, ticket);
  locks.latches = latches;
  return granted;
}
