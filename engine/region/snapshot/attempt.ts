/**
 * Numbers by which the transfers of a region's snapshots are told apart, and late pieces of earlier
 * ones are known. Only a leader begins transfers, so the numbers of one term count on one clock.
 */
import type { Term } from "../../base/ids.ts";

/** Milliseconds after which the numbers of one term come again: 49.7 days. */
const ROUND = 2 ** 32;

/** Numbers a transfer that the leader of `term` begins at `nowMs` of its monotonic clock. */
export const attemptAt = (term: Term, nowMs: number): number =>
  term * ROUND + (Math.floor(nowMs) % ROUND);

/** Whether transfer `a` began after `b`: in a later term, or less than half a round after it. */
export function isLater(a: number, b: number): boolean {
  if (Math.floor(a / ROUND) !== Math.floor(b / ROUND)) return a > b;
  return ((a - b) | 0) > 0;
}
