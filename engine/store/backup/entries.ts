/**
 * Turns write records, in storage order, into the entries of a backup's data file. The common
 * record, a put without further fields, is not decoded.
 */
import { type Key, keyFromRange } from "../../base/bytes.ts";
import { isEncodedKeyAt, SUFFIX_BYTES } from "../../base/memcomparable.ts";
import type { Timestamp } from "../../base/timestamp.ts";
import { isExpiredAt } from "../../mvcc/expiry.ts";
import { keyOfVersion, timestampOfVersion, versionKey, VersionKeys } from "../../mvcc/keys.ts";
import { NEAR_STEPS } from "../../mvcc/read/versions.ts";
import type { MvccReader } from "../../mvcc/read/reader.ts";
import { isBehindFence, isChange, isPlainPut, type Write } from "../../mvcc/record/write.ts";
import { TimestampWords } from "../../mvcc/timestamp-words.ts";
import { DataFileWriter } from "../../storage/backup-file/writer.ts";
import { LOOKUP_WORK } from "../../storage/read-budget.ts";
import { EntrySink } from "../../storage/table/entry-sink.ts";
import { type EntryCursor, TOMBSTONE } from "../../storage/table/types.ts";
import { UserKey } from "./user-key.ts";

/** The cost of a record that is read in place, in the units of `ReadBudget`. */
export const RECORD_WORK = 64;
/** A memcomparable key has groups of eight bytes and a marker. */
const GROUP = 8;

export interface EntryOptions {
  /** Reads all sources, also if the records come from some of them. */
  readonly reader: MvccReader;
  /** Once a block is pending, nothing more is added. */
  readonly reads: { readonly hasMissed: boolean };
  /** Over the long values, if most of them are needed. */
  readonly values: EntryCursor | undefined;
  /** Over at least the write records up to `safeTs`, if there is a base. */
  readonly history: EntryCursor | undefined;
  readonly readTs: Timestamp;
  /** Above 0, the entries are the changes since then. */
  readonly baseTs: Timestamp;
  /** GC has passed no later version. At least `baseTs`, and at most `readTs`. */
  readonly safeTs: Timestamp;
  /** So many bytes are left out at the start of each key. */
  readonly prefixBytes: number;
  readonly maxBytes: number;
  readonly maxWork: number;
  readonly triesCompression: boolean;
  readonly expectedBytes: number;
}

export class FileEntries extends EntrySink {
  readonly writer: DataFileWriter;
  work = 0;
  /** The older records of the current key do not matter. */
  isDecided = false;
  readonly #options: EntryOptions;
  readonly #readTs: TimestampWords;
  readonly #baseTs: TimestampWords;
  readonly #commitTs = new TimestampWords();
  readonly #user = new UserKey();
  readonly #versionKeys = new VersionKeys();
  #hasSoughtHistory = false;
  #hasSoughtValues = false;
  /** The cursor over the long values is at one that has been added. */
  #isValueTaken = false;

  constructor(options: EntryOptions) {
    super();
    this.writer = new DataFileWriter(
      true,
      options.triesCompression ? 0 : Infinity,
      options.expectedBytes,
    );
    this.#options = options;
    this.#readTs = TimestampWords.of(options.readTs);
    this.#baseTs = TimestampWords.of(options.baseTs);
  }

  get isFull(): boolean {
    return this.writer.bytes >= this.#options.maxBytes;
  }

  get hasRoom(): boolean {
    const { maxWork, reader, reads } = this.#options;
    return this.work < maxWork && !this.isFull && reader.damage === undefined && !reads.hasMissed;
  }

  /** The user key of the last entry. */
  get lastKey(): Key {
    return keyFromRange(this.#user.bytes, 0, this.#user.length);
  }

  get storedKey(): Key {
    return keyFromRange(this.key, 0, this.keyLength);
  }

  override accept(bytes: Uint8Array, start: number, end: number): boolean {
    const suffix = this.keyLength - SUFFIX_BYTES;
    this.work += RECORD_WORK;
    const isRaw = suffix % (GROUP + 1) !== 0 || !isEncodedKeyAt(this.key, 0, this.keyLength);
    if (this.shared < suffix || isRaw) this.isDecided = false;
    if (this.isDecided || isRaw || end < 0) return this.hasRoom;
    const commitTs = this.#commitTs;
    commitTs.high = ~this.keyView.getInt32(suffix) >>> 0;
    commitTs.low = ~this.keyView.getInt32(suffix + 4) >>> 0;
    if (this.#readTs.isBelow(commitTs)) return this.hasRoom;
    const isNew = this.#options.baseTs === 0n || this.#baseTs.isBelow(commitTs);
    if (isPlainPut(bytes, start, end)) {
      // The last byte of the start timestamp. A short value follows its tag and its length.
      let at = start + 1;
      while (bytes[at]! >= 0x80) at++;
      this.isDecided = !isNew || at + 1 < end;
      if (isNew && this.isDecided) this.#add(bytes, at + 3, end, 0);
      else if (isNew && this.#isValueTaken)
        this.isDecided = this.#addNextValue(bytes, start + 1, end);
    }
    if (!this.isDecided) this.#decode(bytes.subarray(start, end), isNew);
    return this.hasRoom;
  }

  /** Adds the next long value if it is that of this put, whose start timestamp is the varint. */
  #addNextValue(varint: Uint8Array, start: number, end: number): boolean {
    const values = this.#options.values!;
    values.next();
    this.#isValueTaken = false;
    if (!values.valid) return false;
    const { key: found, entry } = values;
    const { key, keyLength } = this;
    if (found.length !== keyLength || entry === TOMBSTONE) return false;
    const suffix = keyLength - SUFFIX_BYTES;
    for (let i = 0; i < suffix; i++) if (found.charCodeAt(i) !== key[i]) return false;
    // The suffix is the complement of the timestamp, with its lowest byte last.
    for (let i = keyLength - 1, at = start, bits = 0, count = 0; i >= suffix; i--) {
      for (; count < 8; count += 7) bits |= (at < end ? varint[at++]! & 0x7f : 0) << count;
      if (found.charCodeAt(i) !== (~bits & 0xff)) return false;
      bits >>= 8;
      count -= 8;
    }
    this.work += RECORD_WORK;
    this.#add(entry, 0, entry.length, 0);
    return (this.#isValueTaken = true);
  }

  #decode(record: Uint8Array, isNew: boolean): void {
    const { reader, readTs, baseTs } = this.#options;
    const stored = this.storedKey;
    const write = reader.writeOf(stored, record);
    this.work += RECORD_WORK;
    if (write === undefined) return;
    const isFenced = isBehindFence(write, readTs);
    if (!isFenced && !isChange(write)) return;
    this.isDecided = true;
    const isPut = write.type === "put" && !isFenced;
    if (isPut && !isExpiredAt(write, readTs)) {
      const value = isNew ? (write.shortValue ?? this.#longValue(stored, write)) : undefined;
      if (value !== undefined) this.#add(value, 0, value.length, write.expiresAtMs);
    } else if (baseTs === 0n) return;
    else if (isNew ? this.#mayBeInBase(stored) : isPut && this.#wasInBase(stored, write)) {
      this.#add(undefined, 0, 0, 0);
    }
  }

  /** A key that was added since the base needs no delete. But GC may have removed an old value. */
  #mayBeInBase(stored: Key): boolean {
    const { reader, reads, baseTs, safeTs } = this.#options;
    const key = keyOfVersion(stored);
    const history = this.#historyAt(this.#versionKeys.of(key, safeTs));
    if (reads.hasMissed || !history.valid || !history.key.startsWith(key)) return false;
    const { entry } = history;
    if (entry !== TOMBSTONE && isPlainPut(entry, 0, entry.length)) return true;
    this.work += 2 * LOOKUP_WORK;
    const old = reader.versions(key).visibleAt(baseTs, baseTs);
    if (old !== undefined && !isExpiredAt(old.write, baseTs)) return true;
    return reader.versions(key).changeBetween(baseTs, safeTs) !== undefined;
  }

  /** Deleted keys are often neighbours, so a few steps usually replace the seek. */
  #historyAt(wanted: Key): EntryCursor {
    const history = this.#options.history!;
    for (let i = 0; i < NEAR_STEPS && history.valid && history.key < wanted; i++) {
      this.work += RECORD_WORK;
      history.next();
    }
    if (!this.#hasSoughtHistory || (history.valid && history.key < wanted)) {
      this.work += LOOKUP_WORK;
      history.seek(wanted);
    }
    this.#hasSoughtHistory = true;
    return history;
  }

  /** A source that is not scanned may have a newer version that precedes the base. */
  #wasInBase(stored: Key, write: Write): boolean {
    const { reader, readTs, baseTs } = this.#options;
    if (isExpiredAt(write, baseTs)) return false;
    this.work += LOOKUP_WORK;
    const visible = reader.versions(keyOfVersion(stored)).visibleAt(readTs, readTs);
    return visible?.commitTs === timestampOfVersion(stored);
  }

  #longValue(stored: Key, write: Write): Uint8Array | undefined {
    const { reader, values, reads } = this.#options;
    const key = keyOfVersion(stored);
    if (values !== undefined && values.isPending !== true) {
      const wanted = versionKey(key, write.startTs);
      for (let i = 0; i < NEAR_STEPS && values.valid && values.key < wanted; i++) values.next();
      if (!this.#hasSoughtValues || (values.valid && values.key < wanted)) values.seek(wanted);
      this.#hasSoughtValues = true;
      const entry = values.valid && values.key === wanted ? values.entry : TOMBSTONE;
      this.#isValueTaken = entry !== TOMBSTONE;
      if (entry !== TOMBSTONE) return entry;
    }
    if (reads.hasMissed) return undefined;
    this.work += LOOKUP_WORK;
    return reader.value(key, write);
  }

  /** Adds the current key, without its markers and its padding. A delete has no `values`. */
  #add(values: Uint8Array | undefined, start: number, end: number, expiresAtMs: number): void {
    if (this.#options.reads.hasMissed) return;
    const user = this.#user;
    user.decode(this.key, this.keyView, 0, this.keyLength - SUFFIX_BYTES);
    const { prefixBytes } = this.#options;
    this.writer.addBytes(user.bytes, prefixBytes, user.length, values, start, end, expiresAtMs);
    this.work += GROUP * ((user.length >> 3) + 1) + end - start;
  }
}
