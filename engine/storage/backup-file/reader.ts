/** Reads a backup's data file (`format.ts`) without a string or an object for each entry. */
import { EMPTY_BYTES, equalBytes, type Key, keyFromRange, keyToBytes } from "../../base/bytes.ts";
import type { KeyRange } from "../../base/range.ts";
import { readVarint } from "../../base/varint.ts";
import { wordsOf } from "../table/entry-bytes.ts";
import { lz4Decompress, lz4MostFrom } from "../table/lz4.ts";
import {
  COMPRESSED_MAGIC,
  DELETE,
  type Digest,
  DIGEST_BYTES,
  EntryCounter,
  type EntryCounts,
  EXPIRING_PUT,
  MAX_FILE_BYTES,
  PLAIN_MAGIC,
} from "./format.ts";

export const hasValidDigest = (file: Uint8Array, digest: Digest): boolean =>
  equalBytes(digest(file.subarray(0, -DIGEST_BYTES)), file.subarray(-DIGEST_BYTES));

/** Does not check the digest. After the last entry, the caller must look at `malformedAt`. */
export class DataFileCursor {
  readonly id: string;
  readonly range: KeyRange;
  readonly isCompressed: boolean;
  /** The offset of a malformed header or entry, or of the chunk that holds it. */
  malformedAt: number | undefined = undefined;
  /** Holds the key and the value of the current entry. */
  bytes: Uint8Array;
  keyStart = 0;
  keyEnd = 0;
  valueStart = 0;
  valueEnd = 0;
  isPut = false;
  expiresAt = 0;
  readonly #body: Uint8Array;
  readonly #buffers: [Uint8Array, Uint8Array] | undefined;
  #at: number = PLAIN_MAGIC.length;
  /** In the file: where the current chunk begins and ends. */
  #chunkStart = 0;
  #chunkEnd: number;
  /** A view of `bytes`. */
  #words: DataView | undefined;

  /** Keeps `file`. Unless it `keepsEntries`, only the current and the previous one are valid. */
  constructor(file: Uint8Array, keepsEntries: boolean = false) {
    this.bytes = this.#body = file.subarray(0, -DIGEST_BYTES);
    this.#buffers = keepsEntries ? undefined : [EMPTY_BYTES, EMPTY_BYTES];
    const magic = keyFromRange(this.#body, 0, Math.min(this.#at, this.#body.length));
    this.isCompressed = magic === COMPRESSED_MAGIC;
    if (!this.isCompressed && magic !== PLAIN_MAGIC) this.#fail();
    this.id = this.#text();
    this.range = { start: this.#text(), end: this.#text() };
    this.#chunkEnd = this.isCompressed ? this.#at : this.#body.length;
    if (this.isCompressed) [this.bytes, this.#at] = [EMPTY_BYTES, 0];
  }

  get key(): Key {
    return keyFromRange(this.bytes, this.keyStart, this.keyEnd);
  }

  /** Moves to the next entry. False at the end, and if the file is malformed. */
  next(): boolean {
    if (this.#at >= this.bytes.length && !this.#nextChunk()) return false;
    this.keyStart = this.#skipBytes();
    this.keyEnd = this.#at;
    const kind = this.#number();
    if (kind > EXPIRING_PUT) this.#fail();
    this.isPut = kind !== DELETE;
    this.expiresAt = kind === EXPIRING_PUT ? this.#number() : 0;
    this.valueStart = this.isPut ? this.#skipBytes() : this.#at;
    this.valueEnd = this.#at;
    return this.malformedAt === undefined;
  }

  /** Negative, zero or positive as the key is before, equal to or after `other[start, end)`. */
  compareKey(other: Uint8Array, start: number = 0, end: number = other.length): number {
    const { bytes, keyStart } = this;
    const length = this.keyEnd - keyStart;
    for (let i = 0, most = Math.min(length, end - start); i < most; i++) {
      const difference = bytes[keyStart + i]! - other[start + i]!;
      if (difference !== 0) return difference;
    }
    return length - (end - start);
  }

  /** Whether both cursors are at the same key, with the same value and expiry. */
  isSameEntry(other: DataFileCursor): boolean {
    const shift = other.keyStart - this.keyStart;
    if (other.keyEnd !== this.keyEnd + shift || other.valueEnd !== this.valueEnd + shift)
      return false;
    const ours = (this.#words ??= wordsOf(this.bytes));
    const theirs = (other.#words ??= wordsOf(other.bytes));
    const end = this.valueEnd;
    let at = this.keyStart;
    for (; at + 4 <= end; at += 4)
      if (ours.getInt32(at, true) !== theirs.getInt32(at + shift, true)) return false;
    for (; at < end; at++) if (ours.getUint8(at) !== theirs.getUint8(at + shift)) return false;
    return true;
  }

  /** Counts all entries. Undefined unless they are well-formed and ascend within the range. */
  inspect(): EntryCounts | undefined {
    const counter = new EntryCounter();
    let previous = keyToBytes(this.range.start);
    let [start, end, least] = [0, previous.length, 0];
    while (this.next()) {
      if (this.compareKey(previous, start, end) < least) this.#fail();
      previous = this.bytes;
      start = this.keyStart;
      end = this.keyEnd;
      least = 1;
      counter.add(end - start + this.valueEnd - this.valueStart, this.isPut, this.expiresAt);
    }
    const isBounded = least > 0 && this.range.end !== "";
    if (isBounded && keyFromRange(previous, start, end) >= this.range.end) this.#fail();
    return this.malformedAt === undefined ? counter.counts(this.isCompressed) : undefined;
  }

  #nextChunk(): boolean {
    const body = this.#body;
    if (this.malformedAt !== undefined || this.#chunkEnd >= body.length) return false;
    this.bytes = body;
    this.#words = undefined;
    this.#at = this.#chunkStart = this.#chunkEnd;
    const size = this.#number();
    const blockSize = this.#number();
    const start = this.#at;
    const end = (this.#chunkEnd = start + (blockSize === 0 ? size : blockSize));
    const most = Math.min(lz4MostFrom(end - start), MAX_FILE_BYTES);
    if (size === 0 || size > most || end > body.length) this.#fail();
    if (this.malformedAt !== undefined) return false;
    this.bytes = blockSize === 0 ? body.subarray(start, end) : this.#buffer(size);
    this.#at = 0;
    if (blockSize > 0 && !lz4Decompress(body, start, end, this.bytes)) this.#fail();
    return this.malformedAt === undefined;
  }

  #buffer(size: number): Uint8Array {
    const buffers = this.#buffers;
    if (buffers === undefined) return new Uint8Array(size);
    buffers.reverse();
    if (buffers[0].length < size) buffers[0] = new Uint8Array(size + (size >> 3));
    return buffers[0].subarray(0, size);
  }

  #text(): Key {
    return keyFromRange(this.bytes, this.#skipBytes(), this.#at);
  }

  /** Returns the offset at which the bytes begin. */
  #skipBytes(): number {
    const length = this.#number();
    const start = this.#at;
    if (start + length > this.bytes.length) this.#fail();
    else this.#at += length;
    return start;
  }

  #number(): number {
    const first = this.bytes[this.#at] ?? 0x80;
    if (first < 0x80) {
      this.#at += 1;
      return first;
    }
    const second = this.bytes[this.#at + 1] ?? 0;
    if (second > 0 && second < 0x80) {
      this.#at += 2;
      return (first & 0x7f) | (second << 7);
    }
    const read = readVarint(this.bytes, this.#at);
    if (read.ok) this.#at = read.next;
    else this.#fail();
    return read.ok ? read.value : 0;
  }

  #fail(): void {
    this.malformedAt ??= this.#chunkStart === 0 ? this.#at : this.#chunkStart;
  }
}

/** Moves through the entries of one key range. It does not return from a malformed file. */
export class RangeCursor extends DataFileCursor {
  /** Undefined if no key is left to lie outside. */
  #lower: Uint8Array | undefined;
  readonly #upper: Uint8Array | undefined;
  readonly #onMalformed: (cursor: DataFileCursor) => never;

  constructor(
    file: Uint8Array,
    { start, end }: KeyRange,
    onMalformed: (cursor: DataFileCursor) => never,
    keepsEntries: boolean = false,
  ) {
    super(file, keepsEntries);
    this.#lower = keyToBytes(start);
    this.#upper = end === "" || end === this.range.end ? undefined : keyToBytes(end);
    this.#onMalformed = onMalformed;
  }

  override next(): boolean {
    while (super.next()) {
      if (this.#lower !== undefined && this.compareKey(this.#lower) < 0) continue;
      this.#lower = undefined;
      return this.#upper === undefined || this.compareKey(this.#upper) < 0;
    }
    return this.malformedAt !== undefined && this.#onMalformed(this);
  }
}
