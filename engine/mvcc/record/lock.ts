/**
 * Lock records: what a transaction holds on a key until it commits or rolls back.
 *
 *   type (1)      P put, D delete, L lock (nothing will change), S pessimistic
 *   primary       bytes: the user key whose record decides the transaction's status
 *   start         varint: the transaction's start ts
 *   ttl           varint: milliseconds since the physical component of `start`
 *   v             short: the value, where it is short; a longer one lies in `default`
 *   f             u64: for_update_ts; present in pessimistic transactions
 *   t             u64: about how many keys the transaction has here
 *   c             u64: min_commit_ts
 *   a             varint count of secondary keys, then each as bytes: asynchronous commit
 *   r             varint count, then timestamps (u64): protected rollbacks of others, see `rollbackTs`
 *   l             last change (`last-change.ts`)
 *   s             varint: the transaction's source, for change capture
 *   F             no payload: locked with a conflict (fair locking)
 *   g             u64: generation of the flush that wrote it
 *   E             u64: when the value of a put expires (`../expiry.ts`); not in TiKV
 *
 * The format is TiKV's. Tagged fields come in this order, each at most once, and are omitted at
 * their default. Any other tag is from a later release, and is reported as `unknown_field`.
 *
 * A shared lock is `H`, the number of holders (varint), and the record of each as bytes, by
 * ascending start timestamp. Holders have type L or S.
 */
import { type Key, keyFromBytes, keyToBytes } from "../../base/bytes.ts";
import type { Timestamp } from "../../base/timestamp.ts";
import { FieldReader, FieldWriter } from "./fields.ts";
import {
  LAST_CHANGE_TAG,
  type LastChange,
  UNKNOWN_CHANGE,
  readLastChange,
  writeLastChange,
} from "./last-change.ts";

export type LockType = "put" | "delete" | "lock" | "pessimistic";

export interface Lock {
  /** A pessimistic lock only excludes other writers. Committing it writes no record. */
  readonly type: LockType;
  readonly primary: Key;
  readonly startTs: Timestamp;
  readonly ttlMs: number;
  /** Set for a put whose value is short. */
  readonly shortValue: Uint8Array | undefined;
  /** Positive in a pessimistic transaction. The key had no newer version when it was locked. */
  readonly forUpdateTs: Timestamp;
  /** The transaction's number of keys in the region; the maximum u64 if unknown. */
  readonly txnSize: bigint;
  /** The lower bound of the commit ts. 0 if there is none, and readers cannot push the lock. */
  readonly minCommitTs: Timestamp;
  /** Set for async commit: all other keys in the primary lock, and empty in a secondary lock. */
  readonly secondaries: readonly Key[] | undefined;
  /**
   * The start ts of each protected rollback that this lock's commit record must preserve. The
   * lock's own start ts, which is never its commit ts, is the mark of `isCounted`.
   */
  readonly rollbackTs: readonly Timestamp[];
  readonly lastChange: LastChange;
  readonly txnSource: bigint;
  /** True for a pessimistic lock granted despite a version above the requested for-update ts. */
  readonly lockedWithConflict: boolean;
  /** The generation of the flush that wrote it, in a pipelined transaction; 0 otherwise. */
  readonly generation: number;
  /** For a put: when its value expires, in Unix milliseconds, or 0 for never. */
  readonly expiresAtMs: number;
  /** Set in a shared lock: the other holders. Their own `sharedWith` is ignored. */
  readonly sharedWith?: readonly Lock[] | undefined;
}

export type DecodedLock =
  | { readonly ok: true; readonly lock: Lock }
  | {
      readonly ok: false;
      readonly reason: "corrupt" | "unknown_field";
      readonly offset: number;
    };

const TYPES: readonly LockType[] = ["put", "delete", "lock", "pessimistic"];
const TAG_OF = { put: "P", delete: "D", lock: "L", pessimistic: "S" } as const;
const TYPE_TAGS = TYPES.map((type) => TAG_OF[type]).join("");
const SHARED_TAG = "H";
/** The tags, in record order. */
const FIELDS = `vftcar${LAST_CHANGE_TAG}sFgE`;

/** Whether the lock's transaction takes pessimistic locks. */
export const isPessimisticTransaction = (lock: Lock): boolean => lock.forUpdateTs !== 0n;

export const MAX_HOLDERS = 256;

/** True if `lock` is shared and has room for another holder. */
export const canShare = ({ sharedWith }: Lock): boolean =>
  sharedWith !== undefined && sharedWith.length + 1 < MAX_HOLDERS;

/** All transactions that hold `lock`. */
export const holdersOf = (lock: Lock): readonly Lock[] => [lock, ...(lock.sharedWith ?? [])];

/** `lock` as the transaction `startTs` holds it; unchanged if that is not among its holders. */
export function lockFor(lock: Lock, startTs: bigint): Lock {
  const own = lock.sharedWith?.find((holder) => holder.startTs === startTs);
  if (own === undefined) return lock;
  return { ...own, sharedWith: holdersOf(lock).filter((holder) => holder !== own) };
}

export const encodeLock = (lock: Lock): Uint8Array => encodeLockWith(new FieldWriter(), lock);

export function encodeLockWith(to: FieldWriter, lock: Lock): Uint8Array {
  if (lock.sharedWith === undefined) return encodeHolder(to, lock);
  const records = holdersOf(lock)
    .toSorted((a, b) => (a.startTs < b.startTs ? -1 : 1))
    .map((holder) => encodeHolder(to, holder));
  to.tag(SHARED_TAG);
  to.count(records.length);
  for (const record of records) to.key(keyFromBytes(record));
  return to.done();
}

function encodeHolder(to: FieldWriter, lock: Lock): Uint8Array {
  to.tag(TAG_OF[lock.type]);
  to.key(lock.primary);
  to.varint(lock.startTs);
  to.count(lock.ttlMs);
  if (lock.shortValue !== undefined) {
    to.tag("v");
    to.short(lock.shortValue);
  }
  writeU64(to, "f", lock.forUpdateTs);
  writeU64(to, "t", lock.txnSize);
  writeU64(to, "c", lock.minCommitTs);
  if (lock.secondaries !== undefined) {
    to.tag("a");
    to.count(lock.secondaries.length);
    for (const key of lock.secondaries) to.key(key);
  }
  if (lock.rollbackTs.length > 0) {
    to.tag("r");
    to.count(lock.rollbackTs.length);
    for (const timestamp of lock.rollbackTs) to.u64(timestamp);
  }
  writeLastChange(to, lock.lastChange);
  if (lock.txnSource !== 0n) {
    to.tag("s");
    to.varint(lock.txnSource);
  }
  if (lock.lockedWithConflict) to.tag("F");
  if (lock.generation !== 0) writeU64(to, "g", BigInt(lock.generation));
  if (lock.expiresAtMs !== 0) writeU64(to, "E", BigInt(lock.expiresAtMs));
  return to.done();
}

function writeU64(to: FieldWriter, tag: string, value: bigint): void {
  if (value === 0n) return;
  to.tag(tag);
  to.u64(value);
}

/** Decodes a lock; a shared one as its oldest holder's. The short value is a view of `bytes`. */
export function decodeLock(bytes: Uint8Array): DecodedLock {
  if (bytes[0] !== SHARED_TAG.charCodeAt(0)) return decodeHolder(bytes);
  const from = new FieldReader(bytes);
  from.tag();
  const holders: Lock[] = [];
  for (let rest = from.count(); rest > 0; rest--) {
    const { offset } = from;
    const decoded = decodeHolder(keyToBytes(from.key()));
    if (!decoded.ok) return { ...decoded, offset };
    const { type, startTs } = decoded.lock;
    if (type === "put" || type === "delete" || startTs <= (holders.at(-1)?.startTs ?? -1n)) {
      return { ok: false, reason: "corrupt", offset };
    }
    holders.push(decoded.lock);
  }
  const [first, ...sharedWith] = holders;
  if (first === undefined) return { ok: false, reason: "corrupt", offset: 0 };
  if (from.more) return { ok: false, reason: "corrupt", offset: from.offset };
  return { ok: true, lock: { ...first, sharedWith } };
}

function decodeHolder(bytes: Uint8Array): DecodedLock {
  const from = new FieldReader(bytes);
  const type = TYPES[TYPE_TAGS.indexOf(from.tag() || "?")];
  if (type === undefined) return { ok: false, reason: "corrupt", offset: 0 };
  const primary = from.key();
  const startTs = from.varint() as Timestamp;
  const ttlMs = from.count();
  let shortValue: Uint8Array | undefined;
  let forUpdateTs = 0n as Timestamp;
  let txnSize = 0n;
  let minCommitTs = 0n as Timestamp;
  let secondaries: readonly Key[] | undefined;
  let rollbackTs: readonly Timestamp[] = [];
  let lastChange = UNKNOWN_CHANGE;
  let txnSource = 0n;
  let lockedWithConflict = false;
  let generation = 0;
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
    else if (tag === "f") forUpdateTs = from.timestamp();
    else if (tag === "t") txnSize = from.u64();
    else if (tag === "c") minCommitTs = from.timestamp();
    else if (tag === "a") secondaries = readMany(from, () => from.key());
    else if (tag === "r") rollbackTs = readMany(from, () => from.timestamp());
    else if (tag === LAST_CHANGE_TAG) lastChange = readLastChange(from);
    else if (tag === "s") txnSource = from.varint();
    else if (tag === "F") lockedWithConflict = true;
    else if (tag === "g") generation = from.size();
    else expiresAtMs = from.size();
  }
  if (from.failedAt !== undefined) return { ok: false, reason: "corrupt", offset: from.failedAt };
  return {
    ok: true,
    lock: {
      type,
      primary,
      startTs,
      ttlMs,
      shortValue,
      forUpdateTs,
      txnSize,
      minCommitTs,
      secondaries,
      rollbackTs,
      lastChange,
      txnSource,
      lockedWithConflict,
      generation,
      expiresAtMs,
    },
  };
}

function readMany<T>(from: FieldReader, read: () => T): readonly T[] {
  const items: T[] = [];
  for (let rest = from.count(); rest > 0 && from.failedAt === undefined; rest--) items.push(read());
  return items;
}

/**
 * Whether a store has seen this secondary lock while it finished the asynchronous commit. It may
 * commit the primary key at any time since, so only that key can still roll the transaction back.
 */
export const isCounted = (lock: Lock): boolean => lock.rollbackTs.includes(lock.startTs);

export const asCounted = (lock: Lock): Lock => ({
  ...lock,
  rollbackTs: [...lock.rollbackTs, lock.startTs],
});
