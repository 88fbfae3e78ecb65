/**
 * Write records: one for each version of a key, at its commit timestamp; and one for each
 * transaction that rolled back there, at its start timestamp.
 *
 *   type (1)      P put, D delete, L lock (nothing changed), R rollback
 *   start         varint: the transaction's start ts
 *   v             short: the value, where it is short; "p" in a protected rollback
 *   R             no payload: overlapped rollback, see `Write.overlappedRollback`
 *   F             u64: gc fence, see `Write.gcFence`
 *   l             last change (`last-change.ts`)
 *   S             varint: the transaction's source, for change capture
 *   E             u64: when a put expires (`../expiry.ts`); not in TiKV
 *
 * The format is TiKV's. Tagged fields come in this order, each at most once, and are omitted at
 * their default. Any other tag is from a later release, and is reported as `unknown_field`.
 */
import type { Timestamp } from "../../base/timestamp.ts";
import { FieldReader, FieldWriter } from "./fields.ts";
import {
  LAST_CHANGE_TAG,
  type LastChange,
  UNKNOWN_CHANGE,
  readLastChange,
  writeLastChange,
} from "./last-change.ts";

export type WriteType = "put" | "delete" | "lock" | "rollback";

export interface Write {
  readonly type: WriteType;
  readonly startTs: Timestamp;
  /** Set for a put whose value is short, and for a protected rollback. */
  readonly shortValue: Uint8Array | undefined;
  /**
   * A calculated commit ts can equal another transaction's start ts. If that transaction rolls back
   * on the same key, this flag serves as its rollback record.
   */
  readonly overlappedRollback: boolean;
  /**
   * Set when an existing record is rewritten with that flag: the commit ts of the next put or
   * delete at that time, or 0. The rewrite restores the version on a replica whose GC had removed
   * it. If the fence's version is missing, this one is garbage too. Import sets a fence for the
   * same reason.
   */
  readonly gcFence: Timestamp | undefined;
  readonly lastChange: LastChange;
  readonly txnSource: bigint;
  /** For a put: Unix milliseconds, or 0 for never. */
  readonly expiresAtMs: number;
}

export type DecodedWrite =
  | { readonly ok: true; readonly write: Write }
  | {
      readonly ok: false;
      readonly reason: "corrupt" | "unknown_field";
      readonly offset: number;
    };

const TYPES: readonly WriteType[] = ["put", "delete", "lock", "rollback"];
const TAG_OF = { put: "P", delete: "D", lock: "L", rollback: "R" } as const;
const TYPE_TAGS = TYPES.map((type) => TAG_OF[type]).join("");
/** The tags, in record order. */
const FIELDS = `vRF${LAST_CHANGE_TAG}SE`;

const PROTECTED = Uint8Array.of("p".charCodeAt(0));

/** A rollback record. A later rollback may collapse an unprotected one. */
export const rollbackWrite = (startTs: Timestamp, isProtected: boolean): Write => ({
  type: "rollback",
  startTs,
  shortValue: isProtected ? PROTECTED : undefined,
  overlappedRollback: false,
  gcFence: undefined,
  lastChange: UNKNOWN_CHANGE,
  txnSource: 0n,
  expiresAtMs: 0,
});

/** True if `write` is a rollback record that must not be collapsed. */
export const isProtectedRollback = (write: Write): boolean =>
  write.type === "rollback" &&
  write.shortValue?.length === 1 &&
  write.shortValue[0] === PROTECTED[0];

/** Whether `write` changes the key's data. */
export const isChange = (write: Write): boolean => write.type === "put" || write.type === "delete";

/**
 * True if `write`, the newest record that a read at `readTs` finds, is invalid by its GC fence: the
 * read should have found the fence's version first. `readTs` must not be below the safe point.
 */
export const isBehindFence = (write: Pick<Write, "gcFence">, readTs: Timestamp): boolean =>
  write.gcFence !== undefined && write.gcFence !== 0n && write.gcFence <= readTs;

export function encodeWrite(write: Write): Uint8Array {
  return encodeWriteWith(new FieldWriter(), write);
}

export function encodeWriteWith(to: FieldWriter, write: Write): Uint8Array {
  to.tag(TAG_OF[write.type]);
  to.varint(write.startTs);
  if (write.shortValue !== undefined) {
    to.tag("v");
    to.short(write.shortValue);
  }
  if (write.overlappedRollback) to.tag("R");
  if (write.gcFence !== undefined) {
    to.tag("F");
    to.u64(write.gcFence);
  }
  writeLastChange(to, write.lastChange);
  if (write.txnSource !== 0n) {
    to.tag("S");
    to.varint(write.txnSource);
  }
  if (write.expiresAtMs !== 0) {
    to.tag("E");
    to.u64(BigInt(write.expiresAtMs));
  }
  return to.done();
}

/** True if the record has an overlapped rollback or a GC fence. Avoids a full decode. */
export function isRewritten(record: Uint8Array): boolean {
  let at = 1;
  while ((record[at] ?? 0) >= 0x80) at += 1;
  at += 1;
  if (record[at] === SHORT_VALUE) at += 2 + (record[at + 1] ?? 0);
  return record[at] === OVERLAPPED || record[at] === FENCE;
}

/**
 * Where the tagged fields of the record in `bytes[start, end)` begin. The result is beyond `end` if
 * only the decoder can judge the start timestamp: its varint must be in the shortest form, and one
 * of ten bytes may overflow.
 */
function fieldsAt(bytes: Uint8Array, start: number, end: number): number {
  let at = start + 1;
  while (at < end && bytes[at]! >= 0x80) at += 1;
  return at - start > 9 || bytes[at] === 0 ? end + 1 : at + 1;
}

/** True if `bytes[start, end)` is a valid delete with no field. Avoids a full decode. */
export const isPlainDelete = (bytes: Uint8Array, start: number, end: number): boolean =>
  bytes[start] === DELETE && fieldsAt(bytes, start, end) === end;

/** True if `bytes[start, end)` is a valid put with no field but its value. Avoids a full decode. */
export const isPlainPut = (bytes: Uint8Array, start: number, end: number): boolean =>
  plainValueAt(bytes, start, end) !== NOT_PLAIN;

export const NOT_PLAIN = -1;
export const LONG_VALUE = -2;

/** For such a put, the offset of its short value, or `LONG_VALUE`. Otherwise `NOT_PLAIN`. */
export function plainValueAt(bytes: Uint8Array, start: number, end: number): number {
  if (bytes[start] !== PUT) return NOT_PLAIN;
  const at = fieldsAt(bytes, start, end);
  if (at === end) return LONG_VALUE;
  return bytes[at] === SHORT_VALUE && end === at + 2 + bytes[at + 1]! ? at + 2 : NOT_PLAIN;
}

/**
 * Writes the start timestamp of the plain put in `bytes[start, end)`, whose value is long, as the
 * key suffix that ends at `key[keyEnd]`. The suffix is its complement, with the lowest byte last.
 */
export function writeStartSuffix(
  bytes: Uint8Array,
  start: number,
  end: number,
  key: Uint8Array,
  keyEnd: number,
): void {
  for (let to = keyEnd - 1, at = start + 1, bits = 0, count = 0; to >= keyEnd - 8; to--) {
    for (; count < 8; count += 7) bits |= (at < end ? bytes[at++]! & 0x7f : 0) << count;
    key[to] = ~bits;
    bits >>= 8;
    count -= 8;
  }
}

/** The bytes of the tags "P", "D", "v", "R" and "F". */
const PUT = 0x50;
const DELETE = 0x44;
const SHORT_VALUE = 0x76;
const OVERLAPPED = 0x52;
const FENCE = 0x46;

/** Decodes a write record. Its short value is a view of `bytes`. */
export function decodeWrite(bytes: Uint8Array): DecodedWrite {
  const from = new FieldReader(bytes);
  const type = TYPES[TYPE_TAGS.indexOf(from.tag() || "?")];
  if (type === undefined) return { ok: false, reason: "corrupt", offset: 0 };
  const startTs = from.varint() as Timestamp;
  let shortValue: Uint8Array | undefined;
  let overlappedRollback = false;
  let gcFence: Timestamp | undefined;
  let lastChange = UNKNOWN_CHANGE;
  let txnSource = 0n;
  let expiresAtMs = 0;
  let last = -1;
  while (from.more) {
    const offset = from.offset;
    const tag = from.tag();
    const field = FIELDS.indexOf(tag);
    if (field < 0) return { ok: false, reason: "unknown_field", offset };
    if (field <= last) return { ok: false, reason: "corrupt", offset };
    last = field;
    if (tag === "v") shortValue = from.short();
    else if (tag === "R") overlappedRollback = true;
    else if (tag === "F") gcFence = from.timestamp();
    else if (tag === LAST_CHANGE_TAG) lastChange = readLastChange(from);
    else if (tag === "S") txnSource = from.varint();
    else expiresAtMs = from.size();
  }
  if (from.failedAt !== undefined) return { ok: false, reason: "corrupt", offset: from.failedAt };
  return {
    ok: true,
    write: {
      type,
      startTs,
      shortValue,
      overlappedRollback,
      gcFence,
      lastChange,
      txnSource,
      expiresAtMs,
    },
  };
}
