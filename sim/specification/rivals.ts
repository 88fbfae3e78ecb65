/** A call may fail with `conflict` or `deadlock` only if another one has contended for its keys. */
import { type Caller, isClientError, ROUND_TRIPS_MS, textOf } from "./caller.ts";
import type { Claim } from "./history.ts";

/** During faults, anybody may take a lock from a holder that seems dead. */
const LOST_LOCK = /was rolled back|^PessimisticLock(RolledBack|NotFound)/;

export function newClaim({ history, host }: Caller): Claim {
  const times = { startMs: host.nowMs(), endMs: Infinity, lifeMs: 0 };
  history.claims.push({ keys: new Set(), ranges: [], ...times, isRepeated: false });
  return history.claims.at(-1)!;
}

const has = ({ keys, ranges }: Claim, key: string): boolean =>
  keys.has(key) || ranges.some((range) => range(key));

/** Without a key, any key of `claim` will do. During faults, locks outlast their calls. */
export function hasRival({ history, host }: Caller, claim: Claim, key?: string): boolean {
  if (key !== undefined && !has(claim, key)) return false;
  if (claim.isRepeated || history.hasFlashback) return true;
  const sinceMs = host.isUndisturbed ? claim.startMs - ROUND_TRIPS_MS : -Infinity;
  const isShared = (one: string): boolean => (key ?? one) === one && has(claim, one);
  const isRival = (other: Claim): boolean =>
    key === undefined
      ? [...other.keys].some(isShared) ||
        [...claim.keys].some((one) => has(other, one)) ||
        claim.ranges.length * other.ranges.length > 0
      : has(other, key);
  const isRecent = (other: Claim): boolean => other.endMs + other.lifeMs >= sinceMs;
  const rival = history.claims.findLast((one) => one !== claim && isRecent(one) && isRival(one));
  return rival !== undefined || [...history.foreign].some(isShared);
}

export function expectRival(caller: Caller, what: string, claim: Claim, error: unknown): void {
  if (!isClientError(error) || !["conflict", "deadlock"].includes(error.reason)) return;
  const isLost = LOST_LOCK.test(error.message);
  if (isLost && !caller.host.isUndisturbed) return;
  const key = isLost || error.key === undefined ? undefined : textOf(error.key);
  const problem = `has no rival, but fails with ${error.reason}: ${error.message}`;
  caller.expect(hasRival(caller, claim, key), what, problem);
}
