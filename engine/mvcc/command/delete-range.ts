/**
 * `DeleteRange`: removes the values of a range physically, bypassing MVCC. It is for data no longer
 * read.
 *
 * A record of the range may decide a transaction that still has locks elsewhere, and whoever missed
 * it would roll those back. So the prewritten locks, and the write records above the GC safe point,
 * are written again as records that change no value. GC removes them like any others.
 */
import type { Key } from "../../base/bytes.ts";
import { isEmptyRange, type KeyRange, within } from "../../base/range.ts";
import { type Timestamp, ZERO_TIMESTAMP } from "../../base/timestamp.ts";
import { type DeleteRangeRequest, DeleteRangeResponse } from "../../protocol/gen/kvrpcpb.ts";
import type { KvOperation } from "../../storage/types.ts";
import type { KvView } from "../../storage/view.ts";
import { Draft } from "../draft.ts";
import { type Evaluation, NOTHING } from "../evaluation.ts";
import { isNeededRollback } from "../gc.ts";
import { keyOfVersion, rangeOf, timestampOfVersion } from "../keys.ts";
import { UNKNOWN_CHANGE } from "../record/last-change.ts";
import { decodeLock, encodeLock } from "../record/lock.ts";
import { decodeWrite, encodeWrite, isChange, rollbackWrite } from "../record/write.ts";
import { LOCKS_AT_ONCE, type Chunk, wholeChunk } from "./chunk.ts";

/** The error of a range deletion, raw or transactional, whose range is empty. */
export const EMPTY_DELETION =
  "invalid delete range command: the start key is not below the end key";

/** A chunk ends at the first key after so many bytes of kept write records. */
const CHUNK_BYTES = 128 << 10;
/** Or after so many that are not kept, so that a call with a deadline makes progress. */
const CHUNK_DROPPED = 1 << 16;

const NO_VALUE = { shortValue: undefined, lastChange: UNKNOWN_CHANGE, expiresAtMs: 0 } as const;

type Put = Extract<KvOperation, { readonly type: "put" }>;

/**
 * The next chunk within `rest`. `earlier` is an incomplete one, which this continues. Damaged
 * records are deleted.
 */
export function chunkOfDeleteRange(
  view: KvView,
  request: DeleteRangeRequest,
  rest: KeyRange,
  safePoint: Timestamp = ZERO_TIMESTAMP,
  earlier?: Chunk,
): Chunk {
  const range = within(rangeOf(request), rest);
  if (request.notifyOnly || isEmptyRange(range)) return wholeChunk([]);
  const chunk = earlier ?? chunkWithLocks(view, range);
  const { start, stoppedAt, ...found } = chunk.deletion!;
  if (stoppedAt === undefined) return chunk;
  const kept = [...found.kept];
  let { bytes, dropped } = found;
  const cursor = view.cursor("write", { lower: start, upper: chunk.next ?? range.end });
  for (cursor.seek(stoppedAt); cursor.valid; cursor.next()) {
    const record = keptWrite(cursor.key, cursor.value, safePoint);
    if (record === undefined && ++dropped < CHUNK_DROPPED) continue;
    const next = keyOfVersion(cursor.key);
    // All versions of a key go together, or an older value would be read again.
    const isFull = bytes >= CHUNK_BYTES && next !== keyOfVersion(kept.at(-1)!.key);
    if (isFull || (dropped >= CHUNK_DROPPED && next > start)) {
      const before = kept.filter(({ key }) => key < next);
      return {
        ...chunk,
        next,
        deletion: { start, kept: before, bytes, dropped, stoppedAt: undefined },
      };
    }
    if (record === undefined) continue;
    kept.push({ type: "put", cf: "write", key: cursor.key, value: record });
    bytes += cursor.key.length + record.length;
  }
  return { ...chunk, deletion: { start, kept, bytes, dropped, stoppedAt: cursor.stoppedAt } };
}

/** A chunk whose write records are not scanned yet. */
function chunkWithLocks(view: KvView, { start, end }: KeyRange): Chunk {
  const kept: Put[] = [];
  const cursor = view.cursor("lock", { lower: start, upper: end });
  let [locks, bytes] = [0, 0];
  for (cursor.seek(start); cursor.valid; cursor.next()) {
    if (++locks > LOCKS_AT_ONCE || bytes >= CHUNK_BYTES) break;
    const value = keptLock(cursor.value);
    if (value !== undefined) kept.push({ type: "put", cf: "lock", key: cursor.key, value });
    bytes += value === undefined ? 0 : cursor.key.length + value.length;
  }
  const next = cursor.valid ? cursor.key : undefined;
  return {
    ...wholeChunk([]),
    next,
    deletion: { start, kept, bytes: 0, dropped: 0, stoppedAt: start },
  };
}

/**
 * A primary decides its transaction, and so does every key of an async commit. Any other prewritten
 * lock keeps a delayed copy of its prewrite from bringing the value back.
 */
function keptLock(record: Uint8Array): Uint8Array | undefined {
  const decoded = decodeLock(record);
  if (!decoded.ok) return undefined;
  const { lock } = decoded;
  if (lock.type === "pessimistic" || lock.sharedWith !== undefined) return undefined;
  return encodeLock({ ...lock, ...NO_VALUE, type: "lock" });
}

/** A record does not say whether its key was a primary or belonged to an async commit. */
function keptWrite(stored: Key, record: Uint8Array, safePoint: Timestamp): Uint8Array | undefined {
  const commitTs = timestampOfVersion(stored);
  if (commitTs === undefined || commitTs < safePoint) return undefined;
  const decoded = decodeWrite(record);
  if (!decoded.ok) return undefined;
  const { write } = decoded;
  if (commitTs === safePoint && !isNeededRollback(commitTs, write, safePoint)) return undefined;
  if (write.type === "rollback") return encodeWrite(write);
  // An imported version has no transaction.
  if (isChange(write) && write.startTs === commitTs)
    return write.overlappedRollback ? encodeWrite(rollbackWrite(commitTs, true)) : undefined;
  return encodeWrite({ ...write, ...NO_VALUE, type: "lock", gcFence: undefined });
}

/** Reads nothing. `notify_only` deletes nothing: it is for replicas with their own storage. */
export function deleteRange(
  request: DeleteRangeRequest,
  bounds: KeyRange,
  { deletion, next }: Chunk,
): Evaluation<DeleteRangeResponse> {
  const rest = { start: deletion?.start ?? bounds.start, end: next ?? bounds.end };
  const range = within(rangeOf(request), rest);
  const draft = new Draft();
  if (!request.notifyOnly && !isEmptyRange(range)) draft.deleteRange(range.start, range.end);
  return {
    operations: [...draft.operations, ...(deletion?.kept ?? [])],
    response: DeleteRangeResponse.make(),
    released: NOTHING,
    memoryLocks: NOTHING,
    blockedBy: undefined,
    damage: undefined,
  };
}
