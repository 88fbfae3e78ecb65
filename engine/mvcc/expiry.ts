/**
 * Values that expire. A put may carry a time, and a read whose timestamp has reached that time
 * treats the put as a delete. No clock is involved, so a snapshot stays repeatable, and GC can
 * remove the put once the safe point has reached its expiry.
 */
import { PHYSICAL_COUNT, physicalOf, type Timestamp } from "../base/timestamp.ts";
import { type Mutation, Op, OpName } from "../protocol/gen/kvrpcpb.ts";

export const NEEDS_LEVEL = "values that expire need feature level 4: upgrade all nodes";

export interface Expiring {
  /** Unix milliseconds, as in the physical component of a timestamp; 0 for never. */
  readonly expiresAtMs: number;
}

export const isExpiredAt = ({ expiresAtMs }: Expiring, timestamp: Timestamp): boolean =>
  expiresAtMs !== 0 && expiresAtMs <= physicalOf(timestamp);

export const earlierExpiry = (a: number, b: number): number =>
  a === 0 || (b !== 0 && b < a) ? b : a;

/** Puts that expire have operation codes of their own, so that an older store refuses them. */
export const isExpiringOp = (op: Op): boolean => op === Op.ExpiringPut || op === Op.ExpiringInsert;

export const isPutOp = (op: Op): boolean => op === Op.Put || op === Op.Insert || isExpiringOp(op);

/** Why the expiry of `mutations` is invalid, if it is. */
export function expiryProblem(mutations: readonly Mutation[]): string | undefined {
  for (const { op, expiresAtMs } of mutations) {
    if (!isExpiringOp(op)) {
      if (expiresAtMs !== 0) return `${OpName(op)} cannot have expires_at_ms`;
    } else if (expiresAtMs === 0 || expiresAtMs >= PHYSICAL_COUNT) {
      return `expires_at_ms is ${expiresAtMs}`;
    }
  }
  return undefined;
}
