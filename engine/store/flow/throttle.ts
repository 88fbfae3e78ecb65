/**
 * Computes the write rate. Unflushed memtables, level 0 tables and pending compaction bytes each
 * have a soft and a hard limit. Between them a token bucket admits writes at a falling rate. At a
 * hard limit or the memory limit, writes are rejected with a reason and a backoff.
 */
import { assert } from "../../base/assert.ts";
import type { ThrottleConfig } from "../types.ts";

/** The inputs of flow control at the start of a step. */
export interface Usage {
  readonly frozenBytes: number;
  readonly levelZero: number;
  readonly debtBytes: number;
  /** In use for memtables, cached tables, logs and waiting writes. */
  readonly memoryBytes: number;
  /** The part of that which the block cache takes. It does not shrink when writes are refused. */
  readonly cachedBytes?: number;
  /** Free disk space, and whether the log is blocked by a lack of it. */
  readonly freeBytes: number;
  readonly blocked: boolean;
  /** A compaction is due and does not fit on the disk. */
  readonly lacksSpace?: boolean;
}

export type Throttling =
  /** Writes are not throttled. */
  | { readonly type: "open" }
  /** Writes are admitted at this rate. */
  | { readonly type: "slow"; readonly bytesPerSecond: number }
  | { readonly type: "refuse"; readonly reason: string; readonly backoffMs: number }
  /**
   * There is too little room on the disk. What makes room may use the reserve, unless the store is
   * short of memory or behind with flushes.
   */
  | { readonly type: "full"; readonly reason: string; readonly isReserveOpen: boolean };

const OPEN: Throttling = { type: "open" };

/** The backoff suggested at a hard limit. */
const HARD_BACKOFF_MS = 1000;
/** The lowest rate, as a fraction of that at the soft limit. */
const SLOWEST = 1 / 64;

/** The share of the memory limit that the data leaves to requests. */
const REQUEST_SHARE = 1 / 8;
/**
 * Their greatest share of what the cache leaves, which is the same with a cache of 3/8. A larger
 * one must leave room for five memtables, and would otherwise stop all writes once it is full.
 */
const SHARE_BESIDE_CACHE = 1 / 5;

/** The budget of all requests in a store with this memory limit. */
export const requestBytesOf = (memoryBytes: number): number =>
  Math.max(64 << 20, Math.floor(memoryBytes * REQUEST_SHARE));

export function decideThrottling(load: Usage, config: ThrottleConfig): Throttling {
  if (load.blocked) {
    return { type: "full", reason: "no disk space for the Raft log", isReserveOpen: false };
  }
  const throttling = throttlingByBacklog(load, config);
  const isStuck = load.lacksSpace === true && throttling.type === "refuse";
  if (load.freeBytes >= config.reserveBytes && !isStuck) return throttling;
  // Compactions may be waiting for the space that deletes free, so their backlog does not count.
  const isReserveOpen =
    throttlingByBacklog({ ...load, levelZero: 0, debtBytes: 0 }, config).type === "open";
  const cause = isStuck ? "too few for a compaction" : "and kept in reserve";
  return { type: "full", reason: `${load.freeBytes} bytes are free, ${cause}`, isReserveOpen };
}

/** The decision apart from disk space. */
function throttlingByBacklog(load: Usage, config: ThrottleConfig): Throttling {
  const limit = config.memoryBytes;
  const uncached = Math.max(0, limit - (load.cachedBytes ?? 0));
  if (load.memoryBytes >= limit - Math.min(limit * REQUEST_SHARE, uncached * SHARE_BESIDE_CACHE)) {
    return refusal("memory usage has reached memory-usage-limit", HARD_BACKOFF_MS);
  }
  const fractions = [
    [
      "too many immutable memtables",
      load.frozenBytes,
      config.softFrozenBytes,
      config.hardFrozenBytes,
    ],
    ["too many level 0 tables", load.levelZero, config.softTables, config.hardTables],
    [
      "too many pending compaction bytes",
      load.debtBytes,
      config.softDebtBytes,
      config.hardDebtBytes,
    ],
  ] as const;
  let worst = 0;
  for (const [reason, value, soft, hard] of fractions) {
    assert(hard > soft, "a hard limit is beyond its soft one");
    if (value >= hard) return refusal(reason, HARD_BACKOFF_MS);
    worst = Math.max(worst, (value - soft) / (hard - soft));
  }
  if (worst <= 0) return OPEN;
  // The rate falls exponentially between the limits.
  const steps = Math.round(worst * 12);
  let bytesPerSecond = config.bytesPerSecond;
  for (let i = 0; i < steps; i++) bytesPerSecond *= Math.SQRT1_2;
  return {
    type: "slow",
    bytesPerSecond: Math.max(bytesPerSecond, config.bytesPerSecond * SLOWEST),
  };
}

const refusal = (reason: string, backoffMs: number): Throttling => ({
  type: "refuse",
  reason,
  backoffMs,
});

/** The time to drain a queue of `bytes`, which is the suggested backoff. */
export const waitMs = (bytes: number, bytesPerSecond: number): number =>
  Math.ceil((bytes * 1000) / bytesPerSecond);
