/** `Scan` and `ScanLock`. */
import { EMPTY_KEY } from "../../base/bytes.ts";
import { type KeyRange, within } from "../../base/range.ts";
import { Timestamp } from "../../base/timestamp.ts";
import {
  type LockInfo,
  type ScanLockRequest,
  ScanLockResponse,
  type ScanRequest,
  type ScanResponse,
} from "../../protocol/gen/kvrpcpb.ts";
import type { KvView } from "../../storage/view.ts";
import { type Answer, answer } from "../answer.ts";
import { encodeBound, encodeKey, rangeOf } from "../keys.ts";
import { done, refused } from "../outcome.ts";
import { scan, type ScanProgress } from "../read/scan.ts";
import { scanLocks } from "../read/locks.ts";
import { snapshotOf } from "../read/snapshot.ts";
import { holdersInfoOf } from "../refusal.ts";
import { REFUSE } from "./refuse.ts";

/** The range of encoded keys that `request` asks for. */
export const rangeOfScan = ({ startKey, endKey, reverse }: ScanRequest): KeyRange =>
  reverse
    ? // `startKey` is the exclusive upper bound. An empty one selects no keys.
      { start: encodeBound(endKey), end: encodeKey(startKey) }
    : rangeOf({ startKey, endKey });

/**
 * Whether a scan has a bound outside its region, which TiKV refuses. An absent end is no bound.
 * Only Rutile's clients set its own fields. Their scans are clipped, because they also cross
 * borders that no user key names.
 */
export function leavesRegion(request: ScanRequest, bounds: KeyRange): boolean {
  if (request.pageBytes > 0 || request.withTimestamps) return false;
  const { start, end } = rangeOfScan(request);
  const hasStart = !request.reverse || start !== EMPTY_KEY;
  return (hasStart && start < bounds.start) || (bounds.end !== EMPTY_KEY && end > bounds.end);
}

/** Scans the request's range, clipped to the region's `bounds`. */
export const scanData = (
  view: KvView,
  request: ScanRequest,
  bounds: KeyRange,
  progress?: ScanProgress,
  oracleMs?: number,
): Answer<ScanResponse> =>
  answer(view, REFUSE.KvScan, (reader) => {
    const { context, version, limit, keyOnly, reverse, sampleStep } = request;
    const { start: lower, end: upper } = within(rangeOfScan(request), bounds);
    if (request.withTimestamps && reverse) {
      return refused({ type: "invalid_request", detail: "with_timestamps needs a forward scan" });
    }
    const changedAfter = request.withTimestamps ? Timestamp(request.changedAfter) : undefined;
    const range = { lower, upper, limit, keyOnly, reverse, sampleStep, changedAfter };
    return scan(reader, snapshotOf(context, version, oracleMs), range, progress);
  });

/** The locks of transactions that started at or before `max_version`, of every type. */
export const scanLock = (
  view: KvView,
  request: ScanLockRequest,
  bounds: KeyRange,
): Answer<ScanLockResponse> =>
  answer(view, REFUSE.KvScanLock, (reader) => {
    const maxTs = Timestamp(request.maxVersion);
    const locks: LockInfo[] = [];
    const range = within(rangeOf(request), bounds);
    for (const { key, lock } of scanLocks(reader, range, (one) => one.startTs <= maxTs)) {
      const user = reader.userKey("lock", key);
      if (user === undefined) break;
      locks.push(holdersInfoOf(lock, user, ({ startTs }) => startTs <= maxTs));
      if (locks.length === request.limit) break;
    }
    return done(ScanLockResponse.make({ locks }));
  });
