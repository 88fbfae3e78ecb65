/**
 * Reads and decodes locks, write records and values from one view.
 *
 * A damaged record does not throw. The reader notes it in `damage` and returns undefined, so the
 * caller must check `damage` and discard its result (`evaluation.ts`, `answer.ts`).
 */
import type { Key } from "../../base/bytes.ts";
import type { Timestamp } from "../../base/timestamp.ts";
import type { ColumnFamily } from "../../storage/types.ts";
import type { KvView } from "../../storage/view.ts";
import { decodeKey, versionKey } from "../keys.ts";
import { type Lock, decodeLock, lockFor } from "../record/lock.ts";
import { type Write, decodeWrite } from "../record/write.ts";
import { Versions } from "./versions.ts";

/** A record that cannot be decoded, or contradicts another one. */
export interface RecordDamage {
  readonly cf: ColumnFamily;
  /** The stored key. */
  readonly key: Key;
  readonly reason:
    /** Decoding failed at `offset`. */
    | "corrupt"
    /** The field at `offset` has an unknown tag, perhaps from a later release. */
    | "unknown_field"
    /** The key is not a valid transactional key. */
    | "malformed_key"
    /** A write record or lock refers to a value that is missing from `default`. */
    | "missing_value"
    /** The record is inconsistent with another record of the key. */
    | "contradiction";
  readonly offset: number;
}

export class MvccReader {
  readonly view: KvView;
  /** The first damaged record that was met. */
  damage: RecordDamage | undefined;

  constructor(view: KvView) {
    this.view = view;
  }

  /** The lock on an encoded key. */
  lock(key: Key): Lock | undefined {
    const record = this.view.get("lock", key);
    return record === undefined ? undefined : this.lockOf(key, record);
  }

  /** The lock on an encoded key. If `startTs` shares it, the result is that holder's lock. */
  lockFor(key: Key, startTs: bigint): Lock | undefined {
    const lock = this.lock(key);
    return lock === undefined ? undefined : lockFor(lock, startTs);
  }

  /** Decodes the lock record stored at `key`. */
  lockOf(key: Key, record: Uint8Array): Lock | undefined {
    const decoded = decodeLock(record);
    if (decoded.ok) return decoded.lock;
    this.note({ cf: "lock", key, reason: decoded.reason, offset: decoded.offset });
    return undefined;
  }

  /** Decodes the write record stored at `stored`. */
  writeOf(stored: Key, record: Uint8Array): Write | undefined {
    const decoded = decodeWrite(record);
    if (decoded.ok) return decoded.write;
    this.note({ cf: "write", key: stored, reason: decoded.reason, offset: decoded.offset });
    return undefined;
  }

  /** The versions of an encoded key, newest first. */
  versions(key: Key): Versions {
    return new Versions(this, key);
  }

  /** The value of a put on an encoded key: its short value, or the entry in `default`. */
  value(
    key: Key,
    put: { readonly startTs: Timestamp; readonly shortValue: Uint8Array | undefined },
  ): Uint8Array | undefined {
    return put.shortValue ?? this.longValue(versionKey(key, put.startTs));
  }

  /** The entry of `default` to which a put refers. `lookUp` replaces the view's `get`. */
  longValue(stored: Key, lookUp?: (stored: Key) => Uint8Array | undefined): Uint8Array | undefined {
    const value = lookUp === undefined ? this.view.get("default", stored) : lookUp(stored);
    if (value === undefined) {
      this.note({ cf: "default", key: stored, reason: "missing_value", offset: 0 });
    }
    return value;
  }

  /** Decodes a stored key into a user key. */
  userKey(cf: ColumnFamily, encoded: Key): Key | undefined {
    const key = decodeKey(encoded);
    if (key === undefined) this.note({ cf, key: encoded, reason: "malformed_key", offset: 0 });
    return key;
  }

  note(damage: RecordDamage): void {
    this.damage ??= damage;
  }
}
