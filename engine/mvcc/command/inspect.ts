/** `MvccGetByKey` and `MvccGetByStartTs`: all records of a key, for debugging. */
import { EMPTY_BYTES, EMPTY_KEY, type Key } from "../../base/bytes.ts";
import { type KeyRange, EVERYWHERE, within } from "../../base/range.ts";
import type { Timestamp } from "../../base/timestamp.ts";
import {
  type MvccGetByKeyRequest,
  MvccGetByKeyResponse,
  type MvccGetByStartTsRequest,
  MvccGetByStartTsResponse,
  MvccInfo,
  MvccLock,
  MvccValue,
  MvccWrite,
  Op,
} from "../../protocol/gen/kvrpcpb.ts";
import type { KvView } from "../../storage/view.ts";
import { type Answer, answer } from "../answer.ts";
import {
  encodeKey,
  isRecordKey,
  keyOfVersion,
  timestampOfVersion,
  afterVersions,
} from "../keys.ts";
import { done } from "../outcome.ts";
import type { MvccReader } from "../read/reader.ts";
import type { Version } from "../read/versions.ts";
import type { LastChange } from "../record/last-change.ts";
import type { Lock } from "../record/lock.ts";
import type { WriteType } from "../record/write.ts";
import { lockInfoOf } from "../refusal.ts";
import { REFUSE } from "./refuse.ts";

export const mvccByKey = (
  view: KvView,
  request: MvccGetByKeyRequest,
): Answer<MvccGetByKeyResponse> =>
  answer(view, REFUSE.MvccGetByKey, (reader) =>
    done(MvccGetByKeyResponse.make({ info: infoOf(reader, encodeKey(request.key)) })),
  );

/**
 * The records of the first key in `bounds` that the transaction wrote. May scan all of `bounds`.
 */
export const mvccByStartTs = (
  view: KvView,
  request: MvccGetByStartTsRequest,
  bounds: KeyRange,
): Answer<MvccGetByStartTsResponse> =>
  answer(view, REFUSE.MvccGetByStartTs, (reader) => {
    const key = keyWrittenBy(reader, request.startTs, bounds);
    const user = key === undefined ? undefined : reader.userKey("write", key);
    if (key === undefined || user === undefined) {
      return done(MvccGetByStartTsResponse.make({ info: MvccInfo.make() }));
    }
    return done(MvccGetByStartTsResponse.make({ key: user, info: infoOf(reader, key) }));
  });

export function keyWrittenBy(
  reader: MvccReader,
  startTs: bigint,
  { start, end }: KeyRange,
): Key | undefined {
  const cursor = reader.view.cursor("write", { lower: start, upper: end });
  for (cursor.seek(start); cursor.valid; cursor.next()) {
    if (!isRecordKey("write", cursor.key)) continue;
    const write = reader.writeOf(cursor.key, cursor.value);
    if (write === undefined) return undefined;
    if (write.startTs === startTs) return keyOfVersion(cursor.key);
  }
  return undefined;
}

/** Lock, versions and values of an encoded key. */
function infoOf(reader: MvccReader, key: Key): MvccInfo {
  const { values } = infoWithin(reader, key, "default", EVERYWHERE);
  return { ...infoWithin(reader, key, "write", EVERYWHERE), values };
}

/** The lock of an encoded key, and its records of one family that lie in `bounds`. */
export function infoWithin(
  reader: MvccReader,
  key: Key,
  cf: "write" | "default",
  bounds: KeyRange,
): MvccInfo {
  const writes: MvccWrite[] = [];
  const values: MvccValue[] = [];
  const { start: lower, end: upper } = within({ start: key, end: afterVersions(key) }, bounds);
  const cursor = reader.view.cursor(cf, { lower, upper });
  for (cursor.seek(lower); cursor.valid; cursor.next()) {
    const ts = timestampOfVersion(cursor.key);
    if (ts === undefined) continue;
    if (cf === "default") {
      values.push(MvccValue.make({ startTs: ts, value: cursor.value }));
      continue;
    }
    const write = reader.writeOf(cursor.key, cursor.value);
    if (write === undefined) break;
    writes.push(writeInfo({ commitTs: ts, write }));
  }
  const lock = reader.lock(key);
  return MvccInfo.make({ lock: lock === undefined ? undefined : lockInfo(lock), writes, values });
}

function lockInfo(lock: Lock): MvccLock {
  const { lockType: type } = lockInfoOf(lock, EMPTY_KEY);
  return MvccLock.make({
    type,
    startTs: lock.startTs,
    primary: lock.primary,
    shortValue: lock.shortValue ?? EMPTY_BYTES,
    ttl: lock.ttlMs,
    forUpdateTs: lock.forUpdateTs,
    txnSize: lock.txnSize,
    useAsyncCommit: lock.secondaries !== undefined,
    secondaries: lock.secondaries ?? [],
    rollbackTs: lock.rollbackTs,
    ...changeInfo(lock.lastChange),
  });
}

const WRITE_OPS: Readonly<Record<WriteType, Op>> = {
  put: Op.Put,
  delete: Op.Del,
  lock: Op.Lock,
  rollback: Op.Rollback,
};

const writeInfo = ({ commitTs, write }: Version): MvccWrite =>
  MvccWrite.make({
    type: WRITE_OPS[write.type],
    startTs: write.startTs,
    commitTs,
    shortValue: write.shortValue ?? EMPTY_BYTES,
    hasOverlappedRollback: write.overlappedRollback,
    hasGcFence: write.gcFence !== undefined,
    gcFence: write.gcFence ?? 0n,
    expiresAtMs: write.expiresAtMs,
    ...changeInfo(write.lastChange),
  });

/** Uses the same encoding as a stored record (`last-change.ts`). */
function changeInfo(change: LastChange): {
  readonly lastChangeTs: bigint;
  readonly versionsToLastChange: number;
} {
  const NONE = 0n as Timestamp;
  if (change.type === "at") {
    return { lastChangeTs: change.commitTs, versionsToLastChange: change.versions };
  }
  return { lastChangeTs: NONE, versionsToLastChange: change.type === "none" ? 1 : 0 };
}
