/** A batch of user keys with their visible values. A walk reuses one for all its batches. */
import { EMPTY_BYTES, type Key, keyFromRange } from "../../base/bytes.ts";
import { ByteWriter } from "../../base/byte-writer.ts";
import type { PairBatch } from "../../protocol/pair-batches.ts";
import { encodeKey } from "../keys.ts";
import type { Write } from "../record/write.ts";

export class Pairs implements PairBatch {
  count = 0;
  readonly keys: ByteWriter = new ByteWriter();
  readonly keyOffsets: number[] = [0];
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

  dropValues(): void {
    this.buffers.fill(EMPTY_BYTES);
    this.starts.fill(0);
    this.ends.fill(0);
    this.valueBytes = 0;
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
}
