/**
 * Makes the stored entries of a committed put or delete (`../keys.ts`, `write.ts`) in one buffer.
 * Imports and backups have millions of them, and a string and a record for each would cost more
 * than the rest of their work.
 */
import { writeSafeU64 } from "../../base/big-endian.ts";
import { ByteWriter } from "../../base/byte-writer.ts";
import { EMPTY_KEY, type Key } from "../../base/bytes.ts";
import { SUFFIX_BYTES } from "../../base/memcomparable.ts";
import { RangeCopier } from "../../base/range-copier.ts";
import { EntryBytes } from "../../storage/table/entry-bytes.ts";
import { SHORT_VALUE_BYTES } from "./fields.ts";

/** The type, the start timestamp, a short value and an expiry. */
const MAX_RECORD_BYTES = 1 + 10 + (2 + SHORT_VALUE_BYTES) + 9;
/** The bytes of the tags "P", "D", "v" and "E". */
const PUT = 0x50;
const DELETE = 0x44;
const SHORT_VALUE = 0x76;
const EXPIRY = 0x45;

export class VersionEntry extends EntryBytes {
  /** The user's key. */
  readonly user: ByteWriter = new ByteWriter();
  readonly #copier = new RangeCopier();
  readonly #prefixBytes: number;
  #suffixAt = 0;

  /** `prefix` precedes each encoded key. */
  constructor(prefix: Key = EMPTY_KEY) {
    super();
    this.setKey(prefix);
    this.#prefixBytes = prefix.length;
  }

  setUserKey(key: Key): void {
    this.user.length = 0;
    this.user.text(key);
    this.encodeUserKey();
  }

  /** Makes `user` the key, as yet without a timestamp. */
  encodeUserKey(): void {
    const { user } = this;
    // The zeros pad the last group.
    const length = user.reserve(8);
    const { view } = user;
    view.setFloat64(length, 0);
    user.length = length;
    let at = this.#prefixBytes;
    this.reserveKeys(at + 9 * ((length >> 3) + 1) + SUFFIX_BYTES + MAX_RECORD_BYTES, at);
    const { keys, keyWords } = this;
    for (let from = 0; from <= length; from += 8, at += 9) {
      keyWords.setInt32(at, view.getInt32(from, true), true);
      keyWords.setInt32(at + 4, view.getInt32(from + 4, true), true);
      keys[at + 8] = 0xff;
    }
    keys[at - 1] = 0xf7 + (length & 7);
    this.keyEnd = this.#suffixAt = at;
  }

  /** Becomes the key's entry in `default`. Borrows `value`. */
  asLongValue(startTs: bigint, value: Uint8Array): this {
    this.#setSuffix(startTs);
    return this.setValue(value);
  }

  /** Becomes the key's entry in `write`. The value is a range of `values`, which a delete lacks. */
  asRecord(
    startTs: bigint,
    commitTs: bigint,
    values: Uint8Array | undefined,
    start: number,
    end: number,
    expiresAtMs: number,
  ): this {
    const { keys, keyWords } = this;
    this.#setSuffix(commitTs);
    let at = this.keyEnd;
    keyWords.setBigUint64(at, startTs);
    let high = keyWords.getInt32(at);
    let low = keyWords.getInt32(at + 4);
    keys[at++] = values === undefined ? DELETE : PUT;
    for (; high !== 0 || (low & ~0x7f) !== 0; high >>>= 7) {
      keys[at++] = low | 0x80;
      low = (low >>> 7) | (high << 25);
    }
    keys[at++] = low;
    if (values !== undefined && end - start <= SHORT_VALUE_BYTES) {
      keys[at++] = SHORT_VALUE;
      keys[at++] = end - start;
      this.#copier.copy(values, start, end, keys, keyWords, at);
      at += end - start;
    }
    if (expiresAtMs !== 0) {
      keys[at++] = EXPIRY;
      at = writeSafeU64(expiresAtMs, keys, at);
    }
    this.values = keys;
    this.valueWords = keyWords;
    this.valueStart = this.keyEnd;
    this.valueEnd = at;
    return this;
  }

  /** Keeps the key as it is. Borrows `value`. */
  setValue(value: Uint8Array): this {
    this.values = value;
    this.valueWords = undefined;
    this.valueStart = 0;
    this.valueEnd = value.length;
    return this;
  }

  #setSuffix(timestamp: bigint): void {
    const { keyWords } = this;
    const at = this.#suffixAt;
    keyWords.setBigUint64(at, timestamp);
    keyWords.setInt32(at, ~keyWords.getInt32(at));
    keyWords.setInt32(at + 4, ~keyWords.getInt32(at + 4));
    this.keyEnd = at + SUFFIX_BYTES;
  }
}
