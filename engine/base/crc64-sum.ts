/**
 * The XOR of the CRC-64/XZ of many pairs, each a key followed by its value. TiKV's checksums of
 * tables, of raw ranges and of backups are such sums.
 *
 * A CRC whose register starts at zero is linear, and ignores zeros before its input. So the pairs
 * are aligned at their ends and XORed word by word, and only the result goes through the CRC. The
 * register of CRC-64/XZ starts with ones, which is the same as inverting the first eight bytes of
 * the input. If the input is shorter, the remaining ones end up in the register.
 */
import { EMPTY_BYTES } from "./bytes.ts";
import { crc64 } from "./checksum.ts";

const ONES = 0xffff_ffff_ffff_ffffn;
const REGISTER_BYTES = 8;
/** A view of a new source costs more than taking this many bytes one by one. */
const FEW_BYTES = 32;

/** The last buffer that a key or a value came from. */
interface Source {
  bytes: Uint8Array;
  words: DataView | undefined;
}

export class Crc64Sum {
  readonly #prefix: Uint8Array;
  readonly #keys: Source = { bytes: EMPTY_BYTES, words: undefined };
  readonly #values: Source = { bytes: EMPTY_BYTES, words: undefined };
  /** The XOR of the pairs, and then that of their registers. It grows with the longest pair. */
  #sum = new Uint8Array(REGISTER_BYTES);
  #words = new DataView(this.#sum.buffer);
  #longest = 0;
  #isOdd = false;

  /** `prefix` precedes each key. */
  constructor(prefix: Uint8Array = EMPTY_BYTES) {
    this.#prefix = prefix;
  }

  get value(): bigint {
    const end = this.#sum.length - REGISTER_BYTES;
    // `crc64` inverts its register at both ends, and so has each pair's CRC at its end.
    const crc = crc64(this.#sum, end - this.#longest, end, ONES);
    return crc ^ this.#words.getBigUint64(end, true) ^ (this.#isOdd ? 0n : ONES);
  }

  add(
    keys: Uint8Array,
    keyStart: number,
    keyEnd: number,
    values: Uint8Array,
    valueStart: number,
    valueEnd: number,
  ): void {
    const prefix = this.#prefix;
    const length = prefix.length + keyEnd - keyStart + valueEnd - valueStart;
    if (length > this.#longest) this.#lengthen(length);
    const sum = this.#sum;
    const words = this.#words;
    let at = sum.length - REGISTER_BYTES - length;
    words.setInt32(at, ~words.getInt32(at, true), true);
    words.setInt32(at + 4, ~words.getInt32(at + 4, true), true);
    for (let i = 0; i < prefix.length; i++) sum[at++]! ^= prefix[i]!;
    this.#xor(this.#keys, keys, keyStart, keyEnd, at);
    this.#xor(this.#values, values, valueStart, valueEnd, at + keyEnd - keyStart);
    this.#isOdd = !this.#isOdd;
  }

  #xor(source: Source, bytes: Uint8Array, start: number, end: number, offset: number): void {
    if (bytes !== source.bytes && end - start > FEW_BYTES) {
      source.bytes = bytes;
      source.words = new DataView(bytes.buffer, bytes.byteOffset, bytes.length);
    }
    const from = bytes === source.bytes ? source.words : undefined;
    const sum = this.#sum;
    const words = this.#words;
    let i = start;
    let at = offset;
    if (from !== undefined) {
      for (; i + 4 <= end; i += 4, at += 4)
        words.setInt32(at, words.getInt32(at, true) ^ from.getInt32(i, true), true);
    }
    for (; i < end; i++) sum[at++]! ^= bytes[i]!;
  }

  #lengthen(length: number): void {
    const old = this.#sum;
    this.#longest = length;
    if (length + REGISTER_BYTES <= old.length) return;
    this.#sum = new Uint8Array(Math.max(length + REGISTER_BYTES, 2 * old.length));
    this.#sum.set(old, this.#sum.length - old.length);
    this.#words = new DataView(this.#sum.buffer);
  }
}
