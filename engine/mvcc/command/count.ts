/**
 * A scan with `count_limit`, one slice at a time. A slice returns its first and its last pair, and
 * only the number of those between them. From a lock that concerns the snapshot, it is an ordinary
 * scan, which reports such locks or reads through them.
 */
import { EMPTY_KEY, type Key } from "../../base/bytes.ts";
import { isEmptyRange, type KeyRange, within } from "../../base/range.ts";
import { MAX_TIMESTAMP } from "../../base/timestamp.ts";
import { IsolationLevel, type KvPair, type ScanRequest } from "../../protocol/gen/kvrpcpb.ts";
import { ScanResponse } from "../../protocol/gen/kvrpcpb.ts";
import { payloadBytes } from "../../protocol/sizes.ts";
import type { KvView } from "../../storage/view.ts";
import { answer } from "../answer.ts";
import { afterVersions, encodeKey } from "../keys.ts";
import { done } from "../outcome.ts";
import { LOCKS_AT_ONCE } from "./chunk.ts";
import { scanLocks } from "../read/locks.ts";
import type { MvccReader } from "../read/reader.ts";
import { pairOf, type ScanProgress } from "../read/scan.ts";
import { checksLocks, conflictOf, type Snapshot, snapshotOf } from "../read/snapshot.ts";
import { VersionWalk } from "../read/walk.ts";
import { REFUSE } from "./refuse.ts";
import { rangeOfScan, scanData } from "./scan.ts";

/** Small batches reuse their memory. */
const BATCH_KEYS = 256;

/** Any other scan returns all its pairs. */
export const isCount = (request: ScanRequest): boolean =>
  request.countLimit > 0 &&
  !request.reverse &&
  !request.withTimestamps &&
  request.sampleStep === 0 &&
  request.version !== MAX_TIMESTAMP &&
  request.context?.isolationLevel !== IsolationLevel.RCCheckTS;

/**
 * Counts up to `limit` keys within `bounds`. `progress.seen` is the size of those that were counted
 * so far. A response with `hasMore` ends the scan.
 */
export function countData(
  view: KvView,
  request: ScanRequest,
  bounds: KeyRange,
  limit: number,
  progress: ScanProgress,
): ScanResponse {
  const range = within(rangeOfScan(request), bounds);
  if (isEmptyRange(range)) return ScanResponse.make();
  const snapshot = snapshotOf(request.context, request.version);
  const maxBytes = request.pageBytes === 0 ? Infinity : request.pageBytes - progress.seen;
  /** `next` is the first position that the slice has not read. */
  const ending = (next: Key | undefined, isFull: boolean): { hasMore: boolean } => {
    const rest = next === undefined ? undefined : { start: next, end: range.end };
    const hasRest = rest !== undefined && !isEmptyRange(rest);
    progress.rest = hasRest && !isFull ? rest : undefined;
    return { hasMore: hasRest && isFull };
  };

  const fromLock = (): ScanResponse => {
    const most = Math.min(limit, LOCKS_AT_ONCE);
    const own: ScanProgress = { ...progress, rest: undefined };
    const { response } = scanData(view, { ...request, limit: most }, range, own);
    const { pairs } = response;
    if (pairs.some(({ error }) => error !== undefined)) return { ...response, hasMore: true };
    const bytes = payloadBytes(pairs);
    progress.seen += bytes;
    const next =
      pairs.length < most ? own.rest?.start : afterVersions(encodeKey(pairs.at(-1)!.key));
    return { ...response, ...ending(next, pairs.length === limit || bytes >= maxBytes) };
  };

  return answer(view, REFUSE.KvScan, (reader) => {
    const { budget, emptyRanges } = progress;
    const end = checksLocks(snapshot)
      ? firstObstacle(reader, snapshot, range, progress)
      : range.end;
    if (end !== EMPTY_KEY && end <= range.start) return done(fromLock());
    const { keyOnly } = request;
    const options = { keyOnly, needCommitTs: false, descending: false, emptyRanges };
    const walk = new VersionWalk(reader, snapshot, options, { start: range.start, end }, budget);
    const { filter, pairs: batch } = walk;
    const stopAt = budget.used + budget.limit;
    const pairs: KvPair[] = [];
    let [count, bytes, hasArrived] = [0, 0, false];
    do {
      filter.begin(Math.min(BATCH_KEYS, limit - count), stopAt - budget.used, maxBytes - bytes);
      hasArrived = walk.readTo(end);
      if (count === 0 && batch.count > 0) pairs[0] = pairOf(batch, 0, options);
      count += batch.count;
      bytes += filter.bytes;
      if (count > 1 && batch.count > 0) pairs[1] = pairOf(batch, batch.count - 1, options);
    } while (
      !hasArrived &&
      batch.count === BATCH_KEYS &&
      count < limit &&
      bytes < maxBytes &&
      budget.used < stopAt
    );
    progress.seen += bytes;
    const next = hasArrived && end === EMPTY_KEY ? undefined : walk.position;
    const rest = ending(next, count === limit || bytes >= maxBytes);
    return done(ScanResponse.make({ pairs, omitted: count - pairs.length, ...rest }));
  }).response;
}

/** The key of the first lock that concerns `snapshot`, or where the search for it has ended. */
function firstObstacle(
  reader: MvccReader,
  snapshot: Snapshot,
  range: KeyRange,
  { budget }: ScanProgress,
): Key {
  const concerns = (lock: Parameters<typeof conflictOf>[2]): boolean =>
    conflictOf(snapshot, EMPTY_KEY, lock) !== undefined;
  for (const { key } of scanLocks(reader, range, concerns)) return key;
  return budget.stoppedAt ?? range.end;
}
