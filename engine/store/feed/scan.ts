/**
 * The incremental scan: the locks of a subscription's range, and its commits above the checkpoint.
 * It holds no snapshot, so a slow client pins no tables. Each slice reads the current data, and the
 * keys that it has passed get live rows from then on.
 */
import { inRange, type Key } from "../../base/bytes.ts";
import { hullOf, isEmptyRange, type KeyRange } from "../../base/range.ts";
import { afterVersions, isRecordKey, keyOfVersion, timestampOfVersion } from "../../mvcc/keys.ts";
import { scanLocks } from "../../mvcc/read/locks.ts";
import { MvccReader, type RecordDamage } from "../../mvcc/read/reader.ts";
import type { Lock } from "../../mvcc/record/lock.ts";
import { isChange, type Write } from "../../mvcc/record/write.ts";
import type { Error as FeedError } from "../../protocol/gen/cdcpb.ts";
import { FeedGap, FeedGap_Cause } from "../../protocol/gen/metapb.ts";
import { tryRead } from "../../region/try-read.ts";
import { stackView } from "../../storage/lsm/reading/view.ts";
import type { Stack } from "../../storage/lsm/types.ts";
import { ReadBudget } from "../../storage/read-budget.ts";
import type { ReadView } from "../../storage/table/cache.ts";
import { chargeWork } from "../reads/work.ts";
import { damageErrorOf, gcErrorOf } from "./errors.ts";
import { isAfterEnd, isCommit, Rows } from "./rows.ts";
import type { Subscription } from "./state.ts";
import type { FeedTurn } from "./turn.ts";

export type Scanned =
  | { readonly ok: true; readonly subscription: Subscription }
  | { readonly ok: false; readonly error: FeedError };

/** Queues the rows of one slice from the stored key `from` on, unless it waits for the disk. */
export function scanSlice(turn: FeedTurn, subscription: Subscription, from: Key): Scanned {
  const { range, request, region, stream } = subscription;
  const collected = gcErrorOf(turn, range, request.checkpointTs);
  if (collected !== undefined) return { ok: false, error: collected };
  const { sliceWork } = turn.work.config;
  const source: Source = {
    stack: turn.data.current(),
    gaps: turn.replicas.get(region)?.region.feedGaps ?? [],
    lock: new ReadBudget(sliceWork, "lock"),
    write: new ReadBudget(sliceWork, "write"),
  };
  const read = (view: ReadView): Slice => readSlice(view, source, subscription, from);
  const slice = tryRead(turn, "feed_scan", stream, read, { continues: true });
  chargeWork(turn, "resumedReads", source.lock.used + source.write.used);
  const error = damageErrorOf(region, slice);
  if (error !== undefined) return { ok: false, error };
  if (slice.type !== "value") return { ok: true, subscription };
  const { rows, found, scanFrom } = slice.value;
  for (const [key, lock, value] of found)
    if (scanFrom === undefined || key < scanFrom) rows.lock(key, lock, value);
  if (scanFrom === undefined) rows.initialized();
  return { ok: true, subscription: { ...rows.done(), scanFrom } };
}

/** The data, the region's recorded gaps, and a budget for each column family. */
interface Source {
  readonly stack: Stack;
  readonly gaps: readonly FeedGap[];
  readonly lock: ReadBudget;
  readonly write: ReadBudget;
}

interface Slice {
  /** Has the commits. */
  readonly rows: Rows;
  readonly found: readonly [Key, Lock, Uint8Array | undefined][];
  readonly scanFrom: Key | undefined;
  readonly damage: RecordDamage | undefined;
}

function readSlice(view: ReadView, source: Source, subscription: Subscription, from: Key): Slice {
  const { range, request } = subscription;
  const rows = new Rows(subscription, true);

  const locks = new MvccReader(stackView(source.stack, view, source.lock));
  const found: [Key, Lock, Uint8Array | undefined][] = [];
  const rest = { start: from, end: range.end };
  for (const { key, lock } of isEmptyRange(rest) ? [] : scanLocks(locks, rest, () => true))
    found.push([key, lock, valueOf(locks, key, lock)]);

  const writes = new MvccReader(stackView(source.stack, view, source.write));
  const gaps = source.gaps.filter(({ ts }) => ts === 0n || ts > request.checkpointTs);
  const unrecorded: KeyRange[] = [];
  const upper = source.lock.stoppedAt ?? range.end;
  const cursor = writes.view.cursor("write", { lower: from, upper });
  for (cursor.seek(from); cursor.valid; cursor.next()) {
    const commitTs = timestampOfVersion(cursor.key);
    if (commitTs === undefined || commitTs <= request.checkpointTs) continue;
    if (isAfterEnd(subscription, commitTs) || !isRecordKey("write", cursor.key)) continue;
    const key = keyOfVersion(cursor.key);
    const write = writes.writeOf(cursor.key, new Uint8Array(cursor.value));
    if (write === undefined || !isChange(write)) continue;
    if (isCommit(write, commitTs))
      rows.committed(key, commitTs, write, valueOf(writes, key, write));
    else if (!gaps.some(({ startKey, endKey }) => inRange(key, startKey, endKey)))
      unrecorded.push({ start: key, end: afterVersions(key) });
  }
  // Versions that no known gap covers were ingested before regions recorded their gaps, or at a
  // timestamp in the future.
  if (unrecorded.length > 0) {
    const { start: startKey, end: endKey } = hullOf(unrecorded);
    rows.gaps([FeedGap.make({ cause: FeedGap_Cause.Ingestion, startKey, endKey })]);
  }

  const scanFrom = source.write.stoppedAt ?? source.lock.stoppedAt;
  return { rows, found, scanFrom, damage: locks.damage ?? writes.damage };
}

/** A copy, because later reads may reuse the block that a value lies in. */
function valueOf(reader: MvccReader, key: Key, record: Lock | Write): Uint8Array | undefined {
  const value = record.type === "put" ? reader.value(key, record) : undefined;
  return value && new Uint8Array(value);
}
