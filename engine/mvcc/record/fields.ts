/**
 * The field types of lock and write records, in TiKV's encoding:
 *
 *   varint    unsigned 64 bits, seven a byte, low ones first, the top bit set on all but the last
 *   u64       8 bytes, big-endian
 *   bytes     varint of twice the length (a zigzag-coded length that is never negative), then bytes
 *   short     length (1), then bytes
 *
 * After invalid input, a `FieldReader` keeps the offset and reads nothing more, so a decoder checks
 * for failure once, at its end.
 */
import { assert } from "../../base/assert.ts";
import { EMPTY_BYTES, EMPTY_KEY, type Key, keyFromRange, writeKey } from "../../base/bytes.ts";
import { highWord, joinWords, lowWord, readU64, writeU64 } from "../../base/big-endian.ts";
import type { Timestamp } from "../../base/timestamp.ts";
import { readVarint, varintSize, writeVarint } from "../../base/varint.ts";

/** The maximum size of a 64-bit varint. */
const MAX_VARINT64_BYTES = 10;
/** The maximum size of a value stored inline in a lock or write record. */
export const SHORT_VALUE_BYTES = 255;

/** Whether the value of a lock or write record lies in `default`. */
export const hasLongValue = ({
  type,
  shortValue,
}: {
  readonly type: string;
  readonly shortValue: Uint8Array | undefined;
}): boolean => type === "put" && shortValue === undefined;

/** V8 keeps an array of up to this size on its heap. A larger one takes twenty times as long. */
const ON_HEAP_BYTES = 64;

/** The size up to which the buffer of a `FieldWriter` grows for further records. */
const CHUNK_BYTES = 32 << 10;

/** Writes one record after another. Large ones share buffers, because each costs an allocation. */
export class FieldWriter {
  private bytes: Uint8Array = new Uint8Array(ON_HEAP_BYTES);
  /** Cached from `bytes` once those are large, because the getter calls into the V8 runtime. */
  private buffer: ArrayBufferLike | undefined = undefined;
  /** The current record is `bytes[start, at)`. */
  private start = 0;
  private at = 0;

  /** The byte of an ASCII character. */
  tag(character: string): void {
    this.reserve(1);
    this.bytes[this.at++] = character.charCodeAt(0);
  }

  /** A count or a duration: a safe integer that is not negative. */
  count(value: number): void {
    this.reserve(varintSize(value));
    this.at = writeVarint(value, this.bytes, this.at);
  }

  varint(value: bigint): void {
    this.reserve(MAX_VARINT64_BYTES);
    let low = lowWord(value);
    let high = highWord(value);
    while (high > 0 || low >= 0x80) {
      this.bytes[this.at++] = (low & 0x7f) | 0x80;
      low = ((low >>> 7) | ((high & 0x7f) << 25)) >>> 0;
      high >>>= 7;
    }
    this.bytes[this.at++] = low;
  }

  u64(value: bigint): void {
    this.reserve(8);
    this.at = writeU64(value, this.bytes, this.at);
  }

  key(key: Key): void {
    this.count(key.length * 2);
    this.reserve(key.length);
    this.at = writeKey(key, this.bytes, this.at);
  }

  short(value: Uint8Array): void {
    assert(value.length <= SHORT_VALUE_BYTES, "a value within a record is short");
    this.reserve(1 + value.length);
    this.bytes[this.at++] = value.length;
    this.bytes.set(value, this.at);
    this.at += value.length;
  }

  /** Returns the encoded record, and begins the next. */
  done(): Uint8Array {
    const { bytes, buffer, start, at } = this;
    if (buffer === undefined || at - start <= ON_HEAP_BYTES) {
      this.at = start;
      return bytes.slice(start, at);
    }
    this.start = at;
    return new Uint8Array(buffer, start, at - start);
  }

  private reserve(count: number): void {
    if (this.at + count > this.bytes.length) this.grow(count);
  }

  /** Moves the current record to a new buffer. */
  private grow(count: number): void {
    const { bytes, start, at } = this;
    const size = Math.max(2 * (at - start + count), Math.min(4 * bytes.length, CHUNK_BYTES));
    this.bytes = new Uint8Array(size);
    this.buffer = this.bytes.buffer;
    for (let i = start; i < at; i++) this.bytes[i - start] = bytes[i]!;
    this.start = 0;
    this.at = at - start;
  }
}

export class FieldReader {
  /** The offset of the first invalid byte; undefined while the input is valid. */
  failedAt: number | undefined;
  private readonly bytes: Uint8Array;
  private at = 0;

  constructor(bytes: Uint8Array) {
    this.bytes = bytes;
  }

  get offset(): number {
    return this.at;
  }

  /** True if input remains and none was invalid. */
  get more(): boolean {
    return this.failedAt === undefined && this.at < this.bytes.length;
  }

  tag(): string {
    return this.has(1) ? String.fromCharCode(this.bytes[this.at++]!) : "";
  }

  count(): number {
    if (this.failedAt !== undefined) return 0;
    const read = readVarint(this.bytes, this.at);
    if (!read.ok) {
      this.fail();
      return 0;
    }
    this.at = read.next;
    return read.value;
  }

  varint(): bigint {
    let low = 0;
    let high = 0;
    for (let shift = 0; shift < 7 * MAX_VARINT64_BYTES; shift += 7) {
      if (!this.has(1)) return 0n;
      const byte = this.bytes[this.at++]!;
      const bits = byte & 0x7f;
      if (shift < 28) low |= bits << shift;
      else if (shift === 28) {
        low |= bits << 28;
        high = bits >>> 4;
      } else high |= bits << (shift - 32);
      if (byte >= 0x80) continue;
      if ((shift === 63 && byte > 1) || (byte === 0 && shift > 0)) break;
      return joinWords(high >>> 0, low >>> 0);
    }
    this.at -= 1;
    this.fail();
    return 0n;
  }

  u64(): bigint {
    if (!this.has(8)) return 0n;
    this.at += 8;
    return readU64(this.bytes, this.at - 8);
  }

  timestamp(): Timestamp {
    return this.u64() as Timestamp;
  }

  /** A u64 that is a safe integer. */
  size(): number {
    const value = this.u64();
    if (value > BigInt(Number.MAX_SAFE_INTEGER)) {
      this.at -= 8;
      this.fail();
      return 0;
    }
    return Number(value);
  }

  key(): Key {
    const start = this.at;
    const doubled = this.count();
    if (doubled % 2 === 1) {
      this.at = start;
      this.fail();
    }
    if (!this.has(doubled / 2)) return EMPTY_KEY;
    const from = this.at;
    this.at += doubled / 2;
    return keyFromRange(this.bytes, from, this.at);
  }

  /** Returns a view of the record's bytes, not a copy. */
  short(): Uint8Array {
    if (!this.has(1)) return EMPTY_BYTES;
    const length = this.bytes[this.at++]!;
    if (!this.has(length)) return EMPTY_BYTES;
    this.at += length;
    return this.bytes.subarray(this.at - length, this.at);
  }

  fail(): void {
    this.failedAt ??= this.at;
  }

  private has(count: number): boolean {
    if (this.failedAt !== undefined) return false;
    if (this.bytes.length - this.at >= count) return true;
    this.fail();
    return false;
  }
}
