/**
 * Picks the visible version of each key from write records in storage order. The common record, a
 * put with a short value and no other field, is read in place; all others are decoded by `mvcc`.
 */
import { EMPTY_BYTES, type Key, keyFromRange } from "../../base/bytes.ts";
import { SUFFIX_BYTES } from "../../base/memcomparable.ts";
import { keyOfVersion, timestampOfVersion } from "../../mvcc/keys.ts";
import { RECORD_WORK, SEEK_AFTER } from "../../mvcc/read/live-keys.ts";
import type { ReadOptions } from "../../mvcc/read/point.ts";
import type { MvccReader } from "../../mvcc/read/reader.ts";
import { hasExpired, newerVersion, type Snapshot } from "../../mvcc/read/snapshot.ts";
import { isBehindFence, isChange } from "../../mvcc/record/write.ts";
import { IsolationLevel } from "../../protocol/gen/kvrpcpb.ts";
import { LOOKUP_WORK } from "../../storage/read-budget.ts";
import { EntrySink } from "../../storage/table/entry-sink.ts";
import { reject } from "../failure.ts";
import { Pairs } from "./pairs.ts";

const PUT = 0x50;
const DELETE = 0x44;
const SHORT_VALUE = 0x76;

export class VersionFilter extends EntrySink {
  readonly pairs: Pairs = new Pairs();
  maxRows = 0;
  /** What the current batch may still spend. */
  workLeft = 0;
  /** Records seen so far. */
  records = 0;
  /** Records of the current key since the one that decided it; -1 before that. */
  #older = -1;
  readonly #reader: MvccReader;
  readonly #snapshot: Snapshot;
  readonly #options: ReadOptions;
  /** The key suffix of the read timestamp, with each word's top bit flipped to compare as int32. */
  readonly #high: number;
  readonly #low: number;

  constructor(reader: MvccReader, snapshot: Snapshot, options: ReadOptions) {
    super();
    this.#reader = reader;
    this.#snapshot = snapshot;
    this.#options = options;
    this.#high = Number(snapshot.readTs >> 32n) ^ 0x7fff_ffff;
    this.#low = Number(snapshot.readTs & 0xffff_ffffn) ^ 0x7fff_ffff;
  }

  get hasRoom(): boolean {
    return this.workLeft > 0 && this.pairs.count < this.maxRows;
  }

  get wantsSeek(): boolean {
    return this.#older >= SEEK_AFTER;
  }

  get storedKey(): Key {
    return keyFromRange(this.key, 0, this.keyLength);
  }

  /** Returns a function that restores what the filter knows now. */
  mark(): () => void {
    const { storedKey, records } = this;
    const older = this.#older;
    return () => {
      this.setKey(storedKey);
      this.records = records;
      this.#older = older;
    };
  }

  /** The next record starts a key. */
  reset(): void {
    this.#older = -1;
  }

  override accept(bytes: Uint8Array, start: number, end: number): boolean {
    const suffix = this.keyLength - SUFFIX_BYTES;
    this.workLeft -= RECORD_WORK;
    this.records += 1;
    if (this.shared < suffix) this.#older = -1;
    else if (this.#older >= 0) return ++this.#older < SEEK_AFTER && this.workLeft > 0;
    if (end < 0) return this.workLeft > 0;
    if (suffix <= 0 || suffix % 9 !== 0 || this.key[suffix - 1]! < 0xf7) this.#rejectKey();
    const high = this.keyView.getInt32(suffix) ^ (1 << 31);
    if (
      high < this.#high ||
      (high === this.#high && (this.keyView.getInt32(suffix + 4) ^ (1 << 31)) < this.#low)
    ) {
      if (this.#snapshot.isolation === IsolationLevel.RCCheckTS) this.#rejectNewer();
      return this.workLeft > 0;
    }
    // The last byte of the start timestamp.
    let at = start + 1;
    while (at < end && bytes[at]! >= 0x80) at++;
    if (
      at + 3 <= end &&
      bytes[start] === PUT &&
      bytes[at + 1] === SHORT_VALUE &&
      bytes[at + 2] === end - at - 3
    ) {
      this.#older = 0;
      this.#emit(bytes, at + 3, end);
    } else if (at + 1 === end && bytes[start] === DELETE) this.#older = 0;
    else this.#decode(bytes.subarray(start, end));
    return this.hasRoom;
  }

  #decode(record: Uint8Array): void {
    const stored = this.storedKey;
    const write = this.#reader.writeOf(stored, record);
    this.workLeft -= LOOKUP_WORK;
    if (write === undefined) return;
    const isGarbage = isBehindFence(write, this.#snapshot.readTs);
    if (isGarbage || isChange(write) || write.lastChange.type === "none") this.#older = 0;
    if (isGarbage || write.type !== "put" || hasExpired(this.#snapshot, write)) return;
    const value = this.#options.keyOnly
      ? EMPTY_BYTES
      : this.#reader.value(keyOfVersion(stored), write);
    if (value === undefined) return;
    this.workLeft -= value.length;
    this.#emit(value, 0, value.length);
  }

  /** Adds the current key, without its memcomparable markers and padding. */
  #emit(bytes: Uint8Array, start: number, end: number): void {
    const { pairs, keyView } = this;
    const { keys } = pairs;
    const suffix = this.keyLength - SUFFIX_BYTES;
    let to = keys.reserve(suffix);
    const { view } = keys;
    for (let from = 0; from < suffix; from += 9, to += 8) {
      view.setInt32(to, keyView.getInt32(from, true), true);
      view.setInt32(to + 4, keyView.getInt32(from + 4, true), true);
    }
    keys.length = to - (0xff - this.key[suffix - 1]!);
    if (this.#options.needCommitTs)
      pairs.commitTimestamps[pairs.count] = timestampOfVersion(this.storedKey)!;
    pairs.add(bytes, start, end);
  }

  #rejectNewer(): never {
    const stored = this.storedKey;
    const user = this.#reader.userKey("write", keyOfVersion(stored)) ?? this.#rejectKey();
    reject(newerVersion(this.#snapshot, user, timestampOfVersion(stored)!));
  }

  #rejectKey(): never {
    reject({
      type: "damaged",
      damage: { cf: "write", key: this.storedKey, reason: "malformed_key", offset: 0 },
    });
  }
}
