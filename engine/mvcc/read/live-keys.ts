/**
 * Finds the keys that have a value at a snapshot, for a count or a range deletion. It reads the
 * write records in place, without an object for any of them. Locks are left to the caller.
 */
import { EMPTY_BYTES, EMPTY_KEY, type Key, keyFromRange } from "../../base/bytes.ts";
import { descendingSuffix, isEncodedKeyAt, SUFFIX_BYTES } from "../../base/memcomparable.ts";
import type { KeyRange } from "../../base/range.ts";
import { ENTRY_WORK, LOOKUP_WORK, type ReadBudget } from "../../storage/read-budget.ts";
import { EntrySink } from "../../storage/table/entry-sink.ts";
import { afterVersions, GROUP_BYTES, isRecordKey, keyOfVersion } from "../keys.ts";
import { isBehindFence, isChange, isPlainDelete, isPlainPut } from "../record/write.ts";
import type { MvccReader } from "./reader.ts";
import { hasExpired, type Snapshot } from "./snapshot.ts";

/** The cost of a record that is read in place, in the units of `ReadBudget`. */
export const RECORD_WORK = 96;
/** After this many old versions of one key, a seek is cheaper than reading on. */
export const SEEK_AFTER = 32;

export interface LiveKeysOptions {
  /** The search ends with the key that reaches one of these. */
  readonly maxKeys: number;
  readonly maxBytes: number;
  /** Whether values count towards `maxBytes`. */
  readonly sizesValues: boolean;
  /** If this list is given, the search appends each encoded key that it finds. */
  readonly keys?: Key[];
}

/** An encoded key, and the put that the snapshot sees there. */
export interface LiveKey {
  readonly key: Key;
  readonly record: Uint8Array;
}

export class LiveKeys extends EntrySink {
  count = 0;
  /** The size of the encoded keys, and perhaps of their values. */
  bytes = 0;
  first: LiveKey | undefined = undefined;
  /** The first record above the snapshot's timestamp, by its stored key. */
  newer: Key | undefined = undefined;
  readonly #reader: MvccReader;
  readonly #snapshot: Snapshot;
  readonly #options: LiveKeysOptions;
  readonly #budget: ReadBudget;
  readonly #readSuffix: Key;
  readonly #longValues: ((stored: Key) => Uint8Array | undefined) | undefined;
  /** The last key for which a record has decided what the snapshot sees. */
  readonly #decided = new KeyCopy();
  /** The records of that key since the deciding one. */
  #older = 0;
  readonly #last = new KeyCopy();
  #lastBytes: Uint8Array = EMPTY_BYTES;
  #lastStart = 0;
  #lastEnd = 0;
  #stopAt = 0;

  constructor(reader: MvccReader, at: Snapshot, options: LiveKeysOptions, budget: ReadBudget) {
    super();
    this.#reader = reader;
    this.#snapshot = at;
    this.#options = options;
    this.#budget = budget;
    this.#readSuffix = descendingSuffix(at.readTs);
    this.#longValues = options.sizesValues ? reader.view.inOrder?.("default", false) : undefined;
  }

  get last(): LiveKey | undefined {
    if (this.count === 0) return undefined;
    const record = this.#lastBytes.subarray(this.#lastStart, this.#lastEnd);
    return { key: this.#last.text, record };
  }

  get isFull(): boolean {
    return this.count >= this.#options.maxKeys || this.bytes >= this.#options.maxBytes;
  }

  /**
   * Reads `range` with the work of one slice. Returns where the next slice continues, which is the
   * range's end or beyond if nothing is left; undefined after an unbounded range.
   */
  search({ start, end }: KeyRange): Key | undefined {
    const cursor = this.#reader.view.entries("write", { lower: start, upper: end });
    const isInRange = (): boolean => cursor.valid && (end === EMPTY_KEY || cursor.key < end);
    this.#stopAt = this.#budget.used + this.#budget.limit;
    for (cursor.seek(start); isInRange() && this.#hasRoom;) {
      cursor.drain(this, end);
      if (this.#older < SEEK_AFTER) continue;
      this.#older = 0;
      this.#budget.used += LOOKUP_WORK;
      cursor.seek(afterVersions(this.#decided.text));
    }
    if (!isInRange() && end === EMPTY_KEY) return undefined;
    const stopped = isInRange() ? cursor.key : end;
    const whole = isRecordKey("write", stopped) ? keyOfVersion(stopped) : stopped;
    // A key may have more tombstones and newer versions than a slice can pass.
    const next = whole > start ? whole : stopped;
    const afterDecided = this.#decided.isSet ? afterVersions(this.#decided.text) : next;
    return afterDecided > next ? afterDecided : next;
  }

  override accept(bytes: Uint8Array, start: number, end: number): boolean {
    const { key, keyLength, shared } = this;
    const length = keyLength - SUFFIX_BYTES;
    this.#budget.used += RECORD_WORK;
    this.#decided.follow(shared);
    this.#last.follow(shared);
    if (this.#decided.equals(key, length)) return ++this.#older < SEEK_AFTER && this.#hasRoom;
    // A tombstone, or a raw key.
    if (end < 0 || length % GROUP_BYTES !== 0 || !isEncodedKeyAt(key, 0, keyLength))
      return this.#hasRoom;
    if (this.#isNewer(length)) {
      this.newer ??= keyFromRange(key, 0, keyLength);
      return this.#hasRoom;
    }
    const isLive =
      isPlainPut(bytes, start, end) && !this.#options.sizesValues
        ? true
        : !isPlainDelete(bytes, start, end) && this.#decode(bytes.subarray(start, end));
    if (isLive === undefined) return this.#hasRoom;
    this.#decided.set(key, length);
    this.#older = 0;
    if (isLive) this.#add(bytes, start, end);
    return this.#hasRoom;
  }

  get #hasRoom(): boolean {
    return this.#budget.used < this.#stopAt && !this.isFull && this.#reader.damage === undefined;
  }

  /** Whether the record's timestamp, whose suffix begins at `at`, is above the snapshot's. */
  #isNewer(at: number): boolean {
    for (let i = 0; i < SUFFIX_BYTES; i++) {
      const difference = this.key[at + i]! - this.#readSuffix.charCodeAt(i);
      if (difference !== 0) return difference < 0;
    }
    return false;
  }

  /** Whether the key has a value; undefined if an older record decides that. */
  #decode(record: Uint8Array): boolean | undefined {
    const stored = keyFromRange(this.key, 0, this.keyLength);
    const write = this.#reader.writeOf(stored, record);
    this.#budget.used += ENTRY_WORK;
    if (write === undefined || isBehindFence(write, this.#snapshot.readTs)) return false;
    if (!isChange(write)) return write.lastChange.type === "none" ? false : undefined;
    if (write.type === "delete" || hasExpired(this.#snapshot, write)) return false;
    if (this.#options.sizesValues)
      this.bytes += this.#reader.value(keyOfVersion(stored), write, this.#longValues)?.length ?? 0;
    return true;
  }

  #add(bytes: Uint8Array, start: number, end: number): void {
    const length = this.keyLength - SUFFIX_BYTES;
    this.#last.set(this.key, length);
    this.#lastBytes = bytes;
    this.#lastStart = start;
    this.#lastEnd = end;
    this.count += 1;
    this.bytes += length;
    this.first ??= this.last;
    this.#options.keys?.push(this.#last.text);
  }
}

/** An earlier key of a sink. Only the bytes in which later keys may differ are read or written. */
class KeyCopy {
  #bytes = new Uint8Array(64);
  #length = 0;
  /** The sink's key is known to begin with so many of the bytes. */
  #common = 0;

  get isSet(): boolean {
    return this.#length > 0;
  }

  get text(): Key {
    return keyFromRange(this.#bytes, 0, this.#length);
  }

  /**
   * Call for each key of the sink. `shared` is the length of the prefix that the key shares with
   * the previous one.
   */
  follow(shared: number): void {
    if (shared < this.#common) this.#common = shared;
  }

  equals(key: Uint8Array, length: number): boolean {
    if (length !== this.#length || !this.isSet) return false;
    while (this.#common < length && key[this.#common] === this.#bytes[this.#common]) this.#common++;
    return this.#common === length;
  }

  set(key: Uint8Array, length: number): void {
    if (length > this.#bytes.length) {
      this.#bytes = new Uint8Array(2 * length);
      this.#common = 0;
    }
    for (let at = this.#common; at < length; at++) this.#bytes[at] = key[at]!;
    this.#length = this.#common = length;
  }
}
