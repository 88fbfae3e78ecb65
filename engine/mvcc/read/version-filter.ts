/**
 * Picks the visible version of each key from write records in storage order, and adds it to a batch
 * of pairs. A put or delete without further fields is read in place, and all others are decoded.
 *
 * The records of a key come newest first. One of them *decides* what the snapshot sees, and the
 * older ones are passed unread. No encoded key is a prefix of another, so the length that a stored
 * key shares with its predecessor shows whether it is still the same key.
 */
import { EMPTY_BYTES, type Key, keyFromRange } from "../../base/bytes.ts";
import { encodedKeyEnd, SUFFIX_BYTES } from "../../base/memcomparable.ts";
import { type Timestamp, ZERO_TIMESTAMP } from "../../base/timestamp.ts";
import { IsolationLevel } from "../../protocol/gen/kvrpcpb.ts";
import { ENTRY_WORK, type ReadBudget } from "../../storage/read-budget.ts";
import { EntrySink } from "../../storage/table/entry-sink.ts";
import { afterVersions, decodeKey, keyOfVersion } from "../keys.ts";
import { timestampOfVersion, versionKey } from "../keys.ts";
import { SHORT_VALUE_BYTES } from "../record/fields.ts";
import { isBehindFence, isChange, isPlainDelete, LONG_VALUE } from "../record/write.ts";
import { NOT_PLAIN, plainValueAt, writeStartSuffix } from "../record/write.ts";
import type { Refusal } from "../refusal.ts";
import { Pairs } from "./pairs.ts";
import type { ReadOptions } from "./point.ts";
import type { MvccReader } from "./reader.ts";
import { positionAfter, type Skipping } from "./skipping.ts";
import { hasExpired, newerVersion, type Snapshot } from "./snapshot.ts";
import { deleteOfExpired, farChangeOf, isChangedAfter, type Version } from "./versions.ts";

/** The cost of a record that is read in place, in the units of `ReadBudget`. */
export const RECORD_WORK = 96;
/** After this many older or newer versions of one key, a seek is cheaper than reading on. */
const SEEK_AFTER = 32;
/** Once a key has needed a seek, its neighbours probably have many versions too. */
const SEEK_AGAIN_AFTER = 8;

/** With `keyOnly`, a pair may still have its value if that is short. */
export interface FilterOptions extends ReadOptions {
  /** The keys come in descending order. */
  readonly descending: boolean;
  /**
   * Above 0, only the keys that changed after it are found, deleted and expired ones too. It needs
   * `needCommitTs`.
   */
  readonly changedAfter?: Timestamp | undefined;
  /** If set, a pair is charged this much, and its bytes. */
  readonly pairWork?: number | undefined;
}

export class VersionFilter extends EntrySink {
  readonly pairs: Pairs = new Pairs();
  maxRows = 0;
  /** The size of the batch's encoded keys, and unless `keyOnly` is set, of its values. */
  bytes = 0;
  /** The records of all batches. */
  records = 0;
  /** The stored key of a newer version that has ended an RCCheckTS read. */
  conflict: Key | undefined = undefined;
  /** The first key that was passed because it is not that of a record. */
  rawKey: Key | undefined = undefined;
  readonly #reader: MvccReader;
  readonly #snapshot: Snapshot;
  readonly #budget: ReadBudget;
  readonly #finder: Skipping | undefined;
  readonly #keyOnly: boolean;
  readonly #needCommitTs: boolean;
  readonly #descending: boolean;
  readonly #changedAfter: Timestamp;
  readonly #pairWork: number | undefined;
  /** The key suffix of the read timestamp, with each word's top bit flipped to compare as int32. */
  readonly #high: number;
  readonly #low: number;
  #maxBytes = Infinity;
  #stopAt = 0;
  /** The length of the current encoded key, once a record has decided it; otherwise 0. */
  #decided = 0;
  /** The records of the current key that were too new, or that followed the deciding one. */
  #passed = 0;
  #seekAfter = SEEK_AFTER;
  #longValues: ((stored: Key) => Uint8Array | undefined) | undefined;

  /** `finder` is told of the keys that belong to no empty range. */
  constructor(
    reader: MvccReader,
    snapshot: Snapshot,
    options: FilterOptions,
    budget: ReadBudget,
    finder: Skipping | undefined,
  ) {
    super();
    this.#reader = reader;
    this.#snapshot = snapshot;
    this.#budget = budget;
    this.#finder = finder;
    this.#keyOnly = options.keyOnly;
    this.#needCommitTs = options.needCommitTs;
    this.#descending = options.descending;
    this.#changedAfter = options.changedAfter ?? ZERO_TIMESTAMP;
    this.#pairWork = options.pairWork;
    this.#high = Number(snapshot.readTs >> 32n) ^ 0x7fff_ffff;
    this.#low = Number(snapshot.readTs & 0xffff_ffffn) ^ 0x7fff_ffff;
  }

  /** Empties the batch. The next one ends with the record that reaches one of these limits. */
  begin(maxRows: number, maxWork: number, maxBytes: number = Infinity): void {
    this.pairs.clear();
    this.bytes = 0;
    this.maxRows = maxRows;
    this.#maxBytes = maxBytes;
    this.#stopAt = this.#budget.used + maxWork;
  }

  /** Charges work that does not count towards the limit of the batch. */
  chargeApart(work: number): void {
    this.#budget.used += work;
    this.#stopAt += work;
  }

  get isFull(): boolean {
    return this.pairs.count >= this.maxRows || this.bytes >= this.#maxBytes;
  }

  get hasRoom(): boolean {
    const hasFailed = this.conflict !== undefined || this.#reader.damage !== undefined;
    return this.#budget.used < this.#stopAt && !this.isFull && !hasFailed;
  }

  /** Why the read fails, after a `conflict`. */
  get refusal(): Refusal | undefined {
    const { conflict } = this;
    if (conflict === undefined) return undefined;
    const user = decodeKey(keyOfVersion(conflict))!;
    return newerVersion(this.#snapshot, user, timestampOfVersion(conflict)!);
  }

  get storedKey(): Key {
    return keyFromRange(this.key, 0, this.keyLength);
  }

  get isDecided(): boolean {
    return this.#decided > 0;
  }

  /** The encoded key of the last record, if the rest of its records cannot matter. */
  get decidedKey(): Key | undefined {
    return this.isDecided ? keyFromRange(this.key, 0, this.#decided) : undefined;
  }

  /** Whether the current key has the form of a record's. */
  get isRecord(): boolean {
    const { key, keyLength } = this;
    return encodedKeyEnd(key, 0, keyLength) === keyLength - SUFFIX_BYTES;
  }

  /** Whether the current record is above the snapshot's timestamp. */
  get isNewer(): boolean {
    const { keyView, keyLength } = this;
    const high = keyView.getInt32(keyLength - 8) ^ (1 << 31);
    if (high !== this.#high) return high < this.#high;
    return (keyView.getInt32(keyLength - 4) ^ (1 << 31)) < this.#low;
  }

  /** The next record starts a key. */
  nextKey(): void {
    this.#decided = this.#passed = 0;
  }

  /** As `nextKey`, but that key may also be an earlier one. */
  reset(): void {
    this.nextKey();
    this.conflict = this.#longValues = undefined;
  }

  /** If the filter has passed many versions of the current key: where the cursor should seek. */
  takeSeek(): Key | undefined {
    if (this.#passed < this.#seekAfter) return undefined;
    this.#passed = 0;
    this.#seekAfter = SEEK_AGAIN_AFTER;
    const { decidedKey } = this;
    if (decidedKey !== undefined) return afterVersions(decidedKey);
    return versionKey(keyOfVersion(this.storedKey), this.#snapshot.readTs);
  }

  override accept(bytes: Uint8Array, start: number, end: number): boolean {
    const hasWork = (this.#budget.used += RECORD_WORK) < this.#stopAt;
    this.records += 1;
    if (this.#decided > 0) {
      if (this.shared >= this.#decided) return ++this.#passed < this.#seekAfter && hasWork;
      this.#decided = 0;
    }
    if (end < 0) return hasWork;
    if (!this.isRecord) {
      this.rawKey ??= this.storedKey;
      return hasWork;
    }
    if (this.isNewer) return this.#passNewer() && hasWork;
    this.#passed = 0;
    const valueAt = this.#needCommitTs ? NOT_PLAIN : plainValueAt(bytes, start, end);
    if (valueAt >= 0) {
      if (this.#finder !== undefined) this.#exclude(this.#finder);
      this.#add(bytes, valueAt, end);
    } else if (!this.#readOther(bytes, start, end, valueAt)) return this.hasRoom;
    this.#decided = this.keyLength - SUFFIX_BYTES;
    // A descending walk has no use for the older records.
    return !this.#descending && this.hasRoom;
  }

  /** Reads a record that is no plain put of a short value. False if an older one decides. */
  #readOther(bytes: Uint8Array, start: number, end: number, valueAt: number): boolean {
    if (valueAt === LONG_VALUE) this.#addLong(bytes, start, end);
    else if (this.#needCommitTs || !isPlainDelete(bytes, start, end))
      return this.#decode(bytes.subarray(start, end));
    return true;
  }

  /** False if the cursor must stop. */
  #passNewer(): boolean {
    if (this.#snapshot.isolation === IsolationLevel.RCCheckTS) this.conflict = this.storedKey;
    const finder = this.#finder;
    if (finder !== undefined) {
      const key = keyFromRange(this.key, 0, this.keyLength - SUFFIX_BYTES);
      this.#endEmptyKeys(finder, key);
      finder.beginAt(positionAfter(key, this.#descending));
    }
    if (this.shared < this.keyLength - SUFFIX_BYTES) this.#passed = 0;
    return ++this.#passed < this.#seekAfter && this.conflict === undefined;
  }

  /** Reads any record at or below the snapshot's timestamp. False if an older one decides. */
  #decode(record: Uint8Array): boolean {
    const stored = this.storedKey;
    const write = this.#reader.writeOf(stored, record);
    this.#budget.used += ENTRY_WORK;
    if (write === undefined || isBehindFence(write, this.#snapshot.readTs)) return true;
    const [key, commitTs] = [keyOfVersion(stored), timestampOfVersion(stored)!];
    if (isChange(write)) {
      this.#addChange(key, { commitTs, write });
      return true;
    }
    // A record also says "none" if a delete is below it, which may be a change that is wanted.
    if (write.lastChange.type === "none")
      return this.#changedAfter === ZERO_TIMESTAMP || commitTs <= this.#changedAfter;
    const far = farChangeOf(write);
    if (far === undefined) return false;
    const change = this.#reader.versions(key).changeAt(far);
    if (change !== undefined && !isBehindFence(change.write, this.#snapshot.readTs))
      this.#addChange(key, change);
    return true;
  }

  /** Adds the put or delete that the snapshot finds at the encoded key `key`, if it is wanted. */
  #addChange(key: Key, change: Version): void {
    const [snapshot, after] = [this.#snapshot, this.#changedAfter];
    const { commitTs, write } = hasExpired(snapshot, change.write)
      ? deleteOfExpired(change)
      : change;
    const isPut = write.type === "put";
    const isWanted =
      after === ZERO_TIMESTAMP ? isPut : isChangedAfter(change, after, snapshot.readTs);
    if (!isWanted) return;
    if (this.#finder !== undefined) this.#exclude(this.#finder);
    const value =
      isPut && !this.#keyOnly
        ? (write.shortValue ?? this.#longValue(versionKey(key, write.startTs)))
        : EMPTY_BYTES;
    if (value === undefined) return;
    const { pairs } = this;
    if (this.#needCommitTs) pairs.commitTimestamps[pairs.count] = commitTs;
    pairs.writes.set(pairs.count, write);
    this.#add(value, 0, value.length);
  }

  /** Adds the plain put in `bytes[start, end)`, whose value is in `default`. */
  #addLong(bytes: Uint8Array, start: number, end: number): void {
    if (this.#finder !== undefined) this.#exclude(this.#finder);
    if (this.#keyOnly) return this.#add(EMPTY_BYTES, 0, 0);
    // The value's key differs only in its suffix, so it is made in the same buffer.
    const { keyView, keyLength } = this;
    const high = keyView.getInt32(keyLength - 8);
    const low = keyView.getInt32(keyLength - 4);
    writeStartSuffix(bytes, start, end, this.key, keyLength);
    const stored = this.storedKey;
    keyView.setInt32(keyLength - 8, high);
    keyView.setInt32(keyLength - 4, low);
    const value = this.#longValue(stored);
    if (value !== undefined) this.#add(value, 0, value.length);
  }

  #longValue(stored: Key): Uint8Array | undefined {
    this.#longValues ??= this.#reader.view.inOrder?.("default", this.#descending);
    return this.#reader.longValue(stored, this.#longValues);
  }

  /** The current key has a value, so it ends the empty keys before it. */
  #exclude(finder: Skipping): void {
    if (finder.isWorthIt) this.#endEmptyKeys(finder, keyOfVersion(this.storedKey));
  }

  #endEmptyKeys(finder: Skipping, key: Key): void {
    finder.endAt(positionAfter(key, !this.#descending), this.pairs);
  }

  /** Adds the current key, without its memcomparable markers and padding. */
  #add(bytes: Uint8Array, start: number, end: number): void {
    const { pairs, keyView } = this;
    const { keys } = pairs;
    const length = this.keyLength - SUFFIX_BYTES;
    let to = keys.reserve(length);
    const { view } = keys;
    for (let from = 0; from < length; from += 9, to += 8) {
      view.setInt32(to, keyView.getInt32(from, true), true);
      view.setInt32(to + 4, keyView.getInt32(from + 4, true), true);
    }
    keys.length = to - (0xff - this.key[length - 1]!);
    pairs.add(bytes, start, end);
    const size = length + (this.#keyOnly ? 0 : end - start);
    this.bytes += size;
    // The lookup of a long value has charged its bytes.
    if (this.#pairWork !== undefined)
      this.#budget.used += this.#pairWork + Math.min(size, length + SHORT_VALUE_BYTES);
    this.#finder?.beginAt(undefined);
  }
}
