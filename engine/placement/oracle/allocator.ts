/**
 * Makes timestamps unique and increasing, without any knowledge of clocks. A timestamp is a pair of
 * physical milliseconds and a logical count.
 *
 * 1. No function here lowers that pair, and `allocate` returns only timestamps above it.
 * 2. `allocate` stays below `limit`, which a majority of the members has stored.
 * 3. The next leader starts at the highest stored limit, and so above all earlier timestamps.
 *
 * This holds for any numbers given to `advance` and `proposeLimit`. The caller has three duties: it
 * starts from a catalog with all committed windows, calls `confirmLimit` only for a committed one,
 * and allocates only under its Raft lease.
 */
import { assert } from "../../base/assert.ts";

/** Logical counts of one millisecond are below this. */
export const LOGICAL_END: number = 1 << 18;
/** The highest limit. Below it, adding 1 to a number is exact. */
const MAX_LIMIT = Number.MAX_SAFE_INTEGER;

export interface Allocator {
  /** Milliseconds of the last grant, or from where the next one may begin. */
  readonly physical: number;
  /** The largest count granted in `physical`. */
  readonly logical: number;
  /** Grants stay below these milliseconds. It is 0 until this leader has stored a window. */
  readonly limit: number;
  /** The limit that is being stored, or else `limit`. */
  readonly proposed: number;
}

export const startAt = (storedLimit: number): Allocator => ({
  physical: Math.ceil(storedLimit),
  logical: 0,
  limit: 0,
  proposed: 0,
});

/** Moves forward to `ms`, also beyond the limit. An earlier time changes nothing. */
export function advance(allocator: Allocator, ms: number): Allocator {
  const { limit, proposed } = allocator;
  const physical = Math.floor(ms);
  return physical > allocator.physical ? { physical, logical: 0, limit, proposed } : allocator;
}

/**
 * Takes `count` consecutive timestamps of one millisecond. The result's pair is the largest of
 * them. Undefined if they do not fit below the limit.
 */
export function allocate(allocator: Allocator, count: number): Allocator | undefined {
  assert(Number.isSafeInteger(count) && count > 0 && count < LOGICAL_END, "a grant fits one ms");
  const { limit, proposed } = allocator;
  const fits = allocator.logical + count < LOGICAL_END;
  const physical = fits ? allocator.physical : allocator.physical + 1;
  if (physical >= limit) return undefined;
  return { physical, logical: fits ? allocator.logical + count : count, limit, proposed };
}

/** Undefined while another limit is being stored, or unless `limit` is a valid higher one. */
export const proposeLimit = (allocator: Allocator, limit: number): Allocator | undefined =>
  allocator.proposed === allocator.limit && limit > allocator.limit && limit <= MAX_LIMIT
    ? { ...allocator, proposed: limit }
    : undefined;

/** A majority has stored `limit`. */
export function confirmLimit(allocator: Allocator, limit: number): Allocator {
  assert(limit <= allocator.proposed, "a window was asked for before it is stored");
  return { ...allocator, limit: Math.max(allocator.limit, limit) };
}

export const dropProposal = (allocator: Allocator): Allocator => ({
  ...allocator,
  proposed: allocator.limit,
});
