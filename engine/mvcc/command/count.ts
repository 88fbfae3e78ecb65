/**
 * A scan with `count_limit`, one slice at a time. A slice returns its first and its last pair, and
 * only the number of those between them. From a lock that concerns the snapshot, it is an ordinary
 * scan, which reports such locks or reads through them.
 */
import { EMPTY_BYTES, EMPTY_KEY, type Key } from "../../base/bytes.ts";
import { isEmptyRange, type KeyRange, within } from "../../base/range.ts";
import { MAX_TIMESTAMP } from "../../base/timestamp.ts";
import { IsolationLevel, KvPair, type ScanRequest } from "../../protocol/gen/kvrpcpb.ts";
import { ScanResponse } from "../../protocol/gen/kvrpcpb.ts";
import { payloadBytes } from "../../protocol/sizes.ts";
import type { KvView } from "../../storage/view.ts";
import { answer } from "../answer.ts";
import { afterVersions, decodeKey, encodeKey, keyOfVersion } from "../keys.ts";
import { done } from "../outcome.ts";
import { type LiveKey, LiveKeys } from "../read/live-keys.ts";
import { LOCKS_AT_ONCE } from "./chunk.ts";
import { scanLocks } from "../read/locks.ts";
import type { MvccReader } from "../read/reader.ts";
import type { ScanProgress } from "../read/scan.ts";
import { Skipping } from "../read/skipping.ts";
import { checksLocks, conflictOf, type Snapshot, snapshotOf } from "../read/snapshot.ts";
import { REFUSE } from "./refuse.ts";
import { rangeOfScan, scanData } from "./scan.ts";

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
    const skipping =
      emptyRanges && new Skipping(emptyRanges, snapshot.readTs, budget, range.start, false);
    const skipped = skipping?.skip(range.start) ?? range.start;
    // An empty range has no value, but it may have locks.
    const start = end !== EMPTY_KEY && end < skipped ? end : skipped;
    const sizesValues = !request.keyOnly;
    const live = new LiveKeys(reader, snapshot, { maxKeys: limit, maxBytes, sizesValues }, budget);
    // A slice skips only at its start, so it ends where the next one can skip.
    const known = skipping?.nextStart(start) ?? EMPTY_KEY;
    const stopped = live.search(within({ start, end }, { start, end: known }));
    if (reader.damage !== undefined) return done(ScanResponse.make());
    const { first, last, count, newer } = live;
    const bounds = [first?.key, newer && keyOfVersion(newer), stopped];
    const [emptyTo] = bounds.filter((key) => key !== undefined).toSorted();
    if (emptyTo !== undefined) skipping?.endAt(emptyTo, count === 0 ? budget.used : 0);
    progress.seen += live.bytes;
    const pairs = [first, last].slice(0, count).map((one) => pairOf(reader, one!, sizesValues));
    const omitted = count - pairs.length;
    return done(ScanResponse.make({ pairs, omitted, ...ending(stopped, live.isFull) }));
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

function pairOf(reader: MvccReader, { key, record }: LiveKey, hasValue: boolean): KvPair {
  const write = reader.writeOf(key, record)!;
  const value = hasValue ? reader.value(key, write)! : EMPTY_BYTES;
  return KvPair.make({ key: decodeKey(key)!, value, expiresAtMs: write.expiresAtMs });
}
