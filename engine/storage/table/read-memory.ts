/** The bounds on the bytes that readers hold while they wait for the disk (`disk-reads.ts`). */
import type { Waiter, Waiters } from "./waiters.ts";

/** Beyond this size of all extents no new waiter starts. */
export const MAX_HELD_BYTES: number = 32 << 20;
/**
 * Waiters that hold bytes go on up to here, so that they can finish and release them. They could
 * then wait for each other for ever, so one at a time may use the reserve. Beyond that it blocks.
 */
export const HOLDERS_BYTES: number = 1.5 * MAX_HELD_BYTES;
export const RESERVE_BYTES: number = 0.5 * MAX_HELD_BYTES;
/**
 * A small read may hold this much when the others have to queue, within half of the reserve. Among
 * more waiters of its kind it queues too, because small reads alone could then fill the memory.
 */
const [SMALL_READ_BYTES, SMALL_READ_WAITERS] = [256 << 10, 1024];

/** Whether a small read may request `length` more bytes while new waiters have to queue. */
export function admitsSmallRead(
  { bytes, byKind }: Waiters,
  kind: string,
  waiter: Waiter | undefined,
  length: number,
): boolean {
  if (bytes < MAX_HELD_BYTES || (byKind.get(kind)?.size ?? 0) >= SMALL_READ_WAITERS) return false;
  let own = length;
  for (const { start, end } of waiter?.held.keys() ?? []) own += end - start;
  return own <= SMALL_READ_BYTES && bytes < HOLDERS_BYTES + RESERVE_BYTES / 2;
}

/** Beyond this, one attempt requests no more. */
export const MAX_ATTEMPT_BYTES: number = 2 << 20;
/** Each extent of a sequential read is this many times the last, up to `MAX_AHEAD_BYTES`. */
export const AHEAD_GROWTH: number = 8;
export const MAX_AHEAD_BYTES: number = 256 << 10;
/** From this extent of a sequential read on, the next is requested before it is needed. */
export const PREFETCH_FROM: number = 2;
/** The extents of read-ahead that a waiter keeps from one successful attempt to the next. */
export const MAX_KEPT_AHEAD: number = 16;
