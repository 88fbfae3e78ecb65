/** The model of flashback, ingestion, range deletion and garbage collection. */
import { type Key, keyFromBytes } from "../../../../engine/base/bytes.ts";
import { Op } from "../../../../engine/protocol/gen/kvrpcpb.ts";
import type {
  FlashbackToVersionRequest,
  ImportRequest,
  PrepareFlashbackToVersionRequest,
} from "../../../../engine/protocol/gen/kvrpcpb.ts";
import type { Expected } from "../match.ts";
import { rollbackKey } from "./endings.ts";
import {
  changesData,
  commitTsOf,
  INVALID,
  isReserved,
  PROTECTED,
  rollbackOf,
  visiblePut,
} from "./records.ts";
import type { LockRecord, Row, Table, WriteRecord } from "./records.ts";

function restored(row: Row, version: bigint): Pick<WriteRecord, "op" | "value" | "expiresAtMs"> {
  const put = visiblePut(row, version);
  return { op: put?.op ?? Op.Del, value: put?.value ?? "", expiresAtMs: put?.expiresAtMs };
}

export function modelPrepareFlashback(
  table: Table,
  { startTs, version }: PrepareFlashbackToVersionRequest,
  keys: readonly Key[],
): Expected {
  if (keys.some((key) => commitTsOf(table.row(key), startTs) !== undefined)) return {};
  if (isReserved(version) || version >= startTs) return { error: INVALID["abort"] };
  for (const key of keys) {
    for (const lock of table.otherLocks(key, startTs)) {
      if (rollbackKey(table, key, lock.startTs) !== undefined) table.unlock(key, lock.startTs);
    }
  }
  const primary = keys.find((key) => table.row(key).writes.length > 0);
  if (primary === undefined) return {};
  const fields = { ttl: 0, forUpdateTs: 0n, minCommitTs: 0n, txnSize: 1n, generation: 0 };
  table.putLock(primary, { ...restored(table.row(primary), version), startTs, primary, ...fields });
  return {};
}

export function modelFlashback(
  table: Table,
  { startTs, commitTs, version }: FlashbackToVersionRequest,
  keys: readonly Key[],
): Expected {
  if (!keys.some((key) => table.lockOf(key, startTs))) return {};
  if (commitTs <= startTs) return { error: /^InvalidTxnTso / };
  for (const key of keys) {
    const row = table.row(key);
    const hasChanged = row.writes.some((write) => write.commitTs > version && changesData(write));
    if (!hasChanged && table.lockOf(key, startTs) === undefined) continue;
    if (row.writes.some((write) => write.commitTs >= commitTs))
      return table.discard({ error: INVALID["abort"] });
    table.putWrite(key, { ...restored(row, version), startTs, commitTs });
    table.unlock(key, startTs);
  }
  return {};
}

export function modelIngest(
  table: Table,
  { mutations, commitVersion: ts }: ImportRequest,
): Expected {
  const corrected = <T extends LockRecord | WriteRecord>(record: T): T =>
    record.hint !== undefined && record.hint[0] < ts ? { ...record, hint: undefined } : record;
  for (const { key, op: kind, value: bytes, expiresAtMs } of mutations) {
    const op = kind === Op.Del ? Op.Del : Op.Put;
    const { locks, writes } = table.row(key);
    const old = writes.find(({ commitTs }) => commitTs === ts);
    const isLocked = locks.some((lock) => changesData(lock) && lock.startTs <= ts);
    const value = op === Op.Put ? keyFromBytes(bytes) : "";
    const isSame = old?.op === op && old.value === value && (old.expiresAtMs ?? 0) === expiresAtMs;
    const startTs = old?.startTs ?? ts;
    if (isLocked || (startTs !== ts && !isSame && old?.op !== Op.Lock))
      return table.discard({ error: /./ });
    table.update(key, {
      locks: locks.map(corrected),
      writes: writes.map((write) => (write.commitTs > ts ? corrected(write) : write)),
    });
    if (isSame) continue;
    const hasRollback = rollbackOf(table.row(key), ts) !== undefined;
    const newer = writes.filter(({ commitTs }) => commitTs > ts);
    const fence =
      newer.length === 0 && startTs === ts
        ? undefined
        : (newer.findLast(changesData)?.commitTs ?? 0n);
    table.putWrite(key, { op, value, expiresAtMs, startTs, commitTs: ts, hasRollback, fence });
  }
  return {};
}

/** No value is left, but every record that may decide a transaction. */
export function modelDeleteRange(table: Table, keys: readonly Key[]): Expected {
  const noValue = { op: Op.Lock, value: "", expiresAtMs: undefined, hint: undefined };
  for (const key of keys) {
    const row = table.row(key);
    const locks = row.locks
      .filter(({ op, isShared }) => op !== Op.PessimisticLock && isShared !== true)
      .map((lock) => ({ ...lock, ...noValue }));
    const writes = row.writes.flatMap((write): WriteRecord[] => {
      const { op, startTs, commitTs, hasRollback } = write;
      if (op === Op.Rollback) return [write];
      if (startTs !== commitTs) return [{ ...write, ...noValue, fence: undefined }];
      return hasRollback === true ? [{ op: Op.Rollback, value: PROTECTED, startTs, commitTs }] : [];
    });
    table.update(key, { locks, writes, fallbacks: [] });
  }
  return {};
}

export function withoutGarbage(row: Row, safePoint: bigint): Row {
  // A transaction that started at the safe point may still send a prewrite.
  const kept = [visiblePut(row, safePoint), rollbackOf(row, safePoint)];
  return {
    ...row,
    writes: row.writes.filter((write) => write.commitTs > safePoint || kept.includes(write)),
  };
}
