/** A batch of user keys with their visible values. One is reused for all batches of a request. */
import { type Key, keyFromRange } from "../../base/bytes.ts";
import { ByteWriter } from "../../base/byte-writer.ts";
import { encodeKey } from "../keys.ts";
import type { Write } from "../record/write.ts";

export class Pairs {
  count = 0;
  /** Key `i` lies between `keyOffsets[i]` and `keyOffsets[i + 1]`. */
  readonly keys: ByteWriter = new ByteWriter();
  readonly keyOffsets: number[] = [0];
  /** Value `i` is a range of `buffers[i]`: a block, or a chunk of a memtable. */
  readonly buffers: Uint8Array[] = [];
  readonly starts: number[] = [];
  readonly ends: number[] = [];
  /** Filled on demand. */
  readonly commitTimestamps: bigint[] = [];
  /**
   * By pair: the records that were decoded, for their timestamps or for a field besides the value.
   */
  readonly writes: Map<number, Write> = new Map();
  valueBytes = 0;

  clear(): void {
    this.count = 0;
    this.keys.length = 0;
    this.valueBytes = 0;
    if (this.writes.size > 0) this.writes.clear();
  }

  /** Completes the pair whose key has been appended to `keys`. */
  add(buffer: Uint8Array, start: number, end: number): void {
    const row = this.count++;
    this.keyOffsets[row + 1] = this.keys.length;
    this.buffers[row] = buffer;
    this.starts[row] = start;
    this.ends[row] = end;
    this.valueBytes += end - start;
  }

  /** Removes the first `length` bytes of each key. */
  stripPrefixes(length: number): void {
    const { keys, keyOffsets, count } = this;
    for (let row = 0, start = 0; row < count; row++) {
      const end = keyOffsets[row + 1]!;
      keys.bytes.copyWithin(keyOffsets[row]!, start + length, end);
      keyOffsets[row + 1] = end - (row + 1) * length;
      start = end;
    }
    keys.length = keyOffsets[count]!;
  }

  key(row: number): Key {
    return keyFromRange(this.keys.bytes, this.keyOffsets[row]!, this.keyOffsets[row + 1]!);
  }

  encodedKey(row: number): Key {
    return encodeKey(this.key(row));
  }

  /** A view of the stored bytes. */
  value(row: number): Uint8Array {
    const buffer = this.buffers[row]!;
    const start = this.starts[row]!;
    const end = this.ends[row]!;
    return end - start === buffer.length ? buffer : buffer.subarray(start, end);
  }
}
