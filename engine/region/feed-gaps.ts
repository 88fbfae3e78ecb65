/**
 * Ingestion and range deletion change data without a commit, so the change feed cannot carry them.
 * A region's descriptor lists the last of these gaps, for subscribers that were away. Its leader
 * later logs a timestamp for them (`store/feed/gaps.ts`). The list may claim more keys and a later
 * time than the changes had, but never less.
 */
import type { LogIndex } from "../base/ids.ts";
import { hullOf, isEmptyRange, type KeyRange, within } from "../base/range.ts";
import { afterVersions, keyOfVersion, timestampOfVersion } from "../mvcc/keys.ts";
import { decodeWrite, isChange, type Write } from "../mvcc/record/write.ts";
import { FeedGap, FeedGap_Cause, Region } from "../protocol/gen/metapb.ts";
import type { KvOperation } from "../storage/types.ts";
import type { GapTimestampEntry } from "./command.ts";
import { regionId, type Replica, withReplica } from "./replica.ts";
import type { Turn } from "./turn.ts";

const MAX_GAPS = 8;

/** Transactions commit above their start timestamp. */
export const isIngested = (write: Write, commitTs: bigint | undefined): boolean =>
  isChange(write) && write.startTs === commitTs;

export const lacksGapTimestamp = ({ feedGaps }: Region): boolean =>
  feedGaps.some(({ ts }) => ts === 0n);

/** Records the gaps among the operations of the entry that `replica` has just applied. */
export function recordGaps(
  turn: Turn,
  replica: Replica,
  operations: readonly KvOperation[],
): Replica {
  const ingested: KeyRange[] = [];
  let current = replica;
  for (const operation of operations) {
    if (operation.cf !== "write" || operation.type === "delete") continue;
    if (operation.type === "delete_range") {
      current = recordGap(turn, current, FeedGap_Cause.RangeDeletion, operation);
      continue;
    }
    const decoded = decodeWrite(operation.value);
    if (!decoded.ok || !isIngested(decoded.write, timestampOfVersion(operation.key))) continue;
    const key = keyOfVersion(operation.key);
    ingested.push({ start: key, end: afterVersions(key) });
  }
  if (ingested.length === 0) return current;
  return recordGap(turn, current, FeedGap_Cause.Ingestion, hullOf(ingested));
}

/** The entry that `replica` has just applied has changed `range` of encoded keys. */
export function recordGap(
  turn: Turn,
  replica: Replica,
  cause: FeedGap_Cause,
  { start, end }: KeyRange,
): Replica {
  const gap = FeedGap.make({ cause, startKey: start, endKey: end, index: replica.applied });
  turn.events.push({ type: "gap", region: regionId(replica), gap });
  return withGaps(replica, bounded([...replica.region.feedGaps, gap]));
}

export const applyGapTimestamp = (replica: Replica, { index, ts }: GapTimestampEntry): Replica =>
  withGaps(
    replica,
    replica.region.feedGaps.map((gap) =>
      gap.ts === 0n && gap.index <= index ? FeedGap.make({ ...gap, ts }) : gap,
    ),
  );

/** The subranges of `gaps` that lie in `range`. */
export const gapsWithin = (gaps: readonly FeedGap[], range: KeyRange): readonly FeedGap[] =>
  gaps.flatMap((gap) => {
    const subrange = within(rangeOfGap(gap), range);
    if (isEmptyRange(subrange)) return [];
    return FeedGap.make({ ...gap, startKey: subrange.start, endKey: subrange.end });
  });

/** The gaps of a region that takes over `inherited` at `index` of its own log. */
export const inheritGaps = (
  own: readonly FeedGap[],
  inherited: readonly FeedGap[],
  index: LogIndex,
): readonly FeedGap[] =>
  bounded(
    [...own, ...inherited.map((gap) => FeedGap.make({ ...gap, index }))].sort((a, b) =>
      a.ts === b.ts ? 0 : isLater(a, b) ? 1 : -1,
    ),
  );

const isLater = (a: FeedGap, b: FeedGap): boolean => b.ts !== 0n && (a.ts === 0n || a.ts > b.ts);

/** Unites the oldest gaps that have the same cause, until the list is short enough. */
function bounded(gaps: FeedGap[]): readonly FeedGap[] {
  while (gaps.length > MAX_GAPS) {
    const firstLike = ({ cause }: FeedGap): number => gaps.findIndex((gap) => gap.cause === cause);
    const at = gaps.findIndex((gap, i) => firstLike(gap) < i);
    if (at < 0) break;
    const [newer] = gaps.slice(at) as [FeedGap];
    const [older] = gaps.splice(firstLike(newer), 1) as [FeedGap];
    const { start, end } = hullOf([older, newer].map(rangeOfGap));
    gaps[at - 1] = FeedGap.make({
      cause: newer.cause,
      startKey: start,
      endKey: end,
      ts: isLater(older, newer) ? older.ts : newer.ts,
      index: Math.max(older.index, newer.index),
    });
  }
  return gaps;
}

const rangeOfGap = ({ startKey, endKey }: FeedGap): KeyRange => ({ start: startKey, end: endKey });

const withGaps = (replica: Replica, feedGaps: readonly FeedGap[]): Replica =>
  withReplica(replica, { region: Region.make({ ...replica.region, feedGaps }) });

/** The descriptor as PD knows it. */
export const withoutGaps = (region: Region): Region =>
  region.feedGaps.length === 0 && region.collectedTs === 0n && region.backupMarks.length === 0
    ? region
    : Region.make({ ...region, feedGaps: [], collectedTs: 0n, backupMarks: [] });
