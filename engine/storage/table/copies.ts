/**
 * Allocates the copies that the cache returns to readers. They are needed because the cache reuses
 * the buffers of evicted blocks. Copies are packed into chunks, since allocating an array costs
 * more than filling it. A retained copy keeps its whole chunk alive.
 */
import { EMPTY_BYTES } from "../../base/bytes.ts";

/** Size of the first chunk, and the maximum size. */
const FIRST_CHUNK = 4 << 10;
const CHUNK_BYTES = 32 << 10;
/** A copy above this size gets an array of its own. */
const LARGEST = CHUNK_BYTES / 4;
/** Up to here a loop is faster than a call. */
const FEW = 32;

export class Copies {
  private chunk: Uint8Array = EMPTY_BYTES;
  /** Cached from `chunk`, because the getter calls into the V8 runtime. */
  private buffer: ArrayBufferLike = EMPTY_BYTES.buffer;
  private filled = 0;

  /** A copy of `bytes[start, end)`. */
  of(bytes: Uint8Array, start: number, end: number): Uint8Array {
    const length = end - start;
    if (length > LARGEST) return bytes.slice(start, end);
    if (this.filled + length > this.chunk.length) {
      const doubled = Math.min(Math.max(2 * this.chunk.length, FIRST_CHUNK), CHUNK_BYTES);
      this.chunk = new Uint8Array(Math.max(doubled, length));
      this.buffer = this.chunk.buffer;
      this.filled = 0;
    }
    const { chunk, filled } = this;
    this.filled += length;
    if (length > FEW)
      chunk.set(new Uint8Array(bytes.buffer, bytes.byteOffset + start, length), filled);
    else for (let i = 0; i < length; i++) chunk[filled + i] = bytes[start + i]!;
    return new Uint8Array(this.buffer, filled, length);
  }
}
