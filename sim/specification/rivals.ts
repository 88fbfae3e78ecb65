/**
 * A call may fail with `conflict` or `deadlock`, or run again, only if another one has contended
 * for its keys meanwhile, or if something has happened that can take its locks.
 */
import { type Caller, isClientError, ROUND_TRIPS_MS, textOf } from "./caller.ts";
import type { Claim, Selection } from "./history.ts";

const LOST_LOCK = /was rolled back|^PessimisticLock(RolledBack|NotFound(?!.*NonLockKeyConflict))/;
/** A prewrite that finds no pessimistic lock may have met a rival, or may have lost that lock. */
const RIVAL_OR_LOST_LOCK = /has changed, or the transaction has lost its lock/;

/** The beginning of a claim, or of its next attempt. */
export const claimedNow = ({ host }: Caller): Pick<Claim, "startMs" | "causes"> => ({
  startMs: host.nowMs(),
  causes: host.causes?.(),
});

export function newClaim(caller: Caller): Claim {
  const times = { ...claimedNow(caller), endMs: Infinity, lifeMs: 0 };
  caller.history.claims.push({ keys: new Set(), ranges: [], ...times, isRepeated: false });
  return caller.history.claims.at(-1)!;
}

export const has = ({ keys, ranges }: Claim, key: string): boolean =>
  keys.has(key) || ranges.some((range) => range(key));

const mayHaveLostLock = (claim: Claim): boolean =>
  claim.causes?.mayHaveLostLock((key) => has(claim, key)) ?? true;

/** Without a key, any key of `claim` will do. */
function hasRival({ history, host }: Caller, claim: Claim, key?: string): boolean {
  const isShared = (one: string): boolean => (key === undefined ? has(claim, one) : one === key);
  const isRival = (other: Claim): boolean =>
    other !== claim &&
    (key === undefined
      ? [...other.keys].some(isShared) ||
        [...claim.keys].some((one) => has(other, one)) ||
        claim.ranges.length * other.ranges.length > 0
      : has(other, key));
  const isRecent = (other: Claim): boolean =>
    other.endMs + other.lifeMs >= claim.startMs - ROUND_TRIPS_MS;
  if (history.claims.findLast((one) => isRecent(one) && isRival(one))) return true;
  if ([...history.foreign].some(isShared)) return true;
  // An earlier attempt may have left a lock, and during faults any earlier call may.
  const mayBeOwn = claim.isRepeated && (key === undefined || has(claim, key));
  const mayBeLeft = mayBeOwn || (!host.isUndisturbed && history.claims.some(isRival));
  // A flashback writes without a claim, and refuses clean-ups.
  return (mayBeLeft || history.hasFlashback) && (claim.causes?.hasMetWrite(isShared) ?? true);
}

/** This judges a failure that names no key. */
export const hasCause = (caller: Caller, claim: Claim): boolean =>
  hasRival(caller, claim) ||
  ((claim.isRepeated || !caller.host.isUndisturbed || caller.history.hasFlashback) &&
    mayHaveLostLock(claim));

/** `asked` has the keys that the error may name. A read waits also for keys outside its claim. */
export function expectRival(
  caller: Caller,
  what: string,
  claim: Claim,
  error: unknown,
  asked: Selection = (key) => has(claim, key),
): void {
  if (!isClientError(error) || !["conflict", "deadlock"].includes(error.reason)) return;
  const isLost = LOST_LOCK.test(error.message);
  const failure = `fails with ${error.reason}: ${error.message}`;
  const isExplainedAt = (key: string): boolean =>
    hasRival(caller, claim, key) ||
    (RIVAL_OR_LOST_LOCK.test(error.message) &&
      hasCause(caller, claim) &&
      (claim.causes?.mayHaveLostLock((one) => one === key) ?? true));
  const isExplained =
    isLost || error.key === undefined
      ? hasCause(caller, claim)
      : asked(textOf(error.key)) && isExplainedAt(textOf(error.key));
  if (isLost)
    caller.expect(mayHaveLostLock(claim), what, `cannot have lost a lock, but ${failure}`);
  caller.expect(isExplained, what, `has no rival, but ${failure}`);
  caller.host.count?.("conflicts");
}
