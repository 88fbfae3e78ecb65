/** The bytes of tables that are not yet handed to the disk. A job reuses them slice by slice. */
import { EMPTY_BYTES } from "../../base/bytes.ts";

/** The least and the largest size of the buffer, unless one block needs more. */
const FIRST_BYTES = 4 << 10;
const MAX_BYTES = 512 << 10;

export class OutputBuffer {
  /** Has what was written before `filled`, and room behind it. */
  bytes: Uint8Array = EMPTY_BYTES;
  filled = 0;
  private taken = 0;
  private chunks: Uint8Array[] = [];

  /** Makes room for `length` bytes at `filled`. */
  reserve(length: number): void {
    const { bytes, taken, filled } = this;
    if (filled + length <= bytes.length) return;
    const needed = filled - taken + length;
    const isMoved = needed <= MAX_BYTES;
    if (!isMoved) this.endChunk();
    const doubled = Math.min(Math.max(FIRST_BYTES, 2 * bytes.length), MAX_BYTES);
    this.bytes = new Uint8Array(Math.max(doubled, isMoved ? needed : length));
    if (isMoved) this.bytes.set(bytes.subarray(taken, filled));
    this.taken = 0;
    this.filled = isMoved ? filled - taken : 0;
  }

  /** What was written since the last call, in order. It is valid until a write after `rewind`. */
  take(): readonly Uint8Array[] {
    this.endChunk();
    const { chunks } = this;
    this.chunks = [];
    return chunks;
  }

  /** Lets the next write overwrite what has been taken, which must be everything. */
  rewind(): void {
    this.taken = this.filled = 0;
  }

  private endChunk(): void {
    const { bytes, taken, filled } = this;
    if (filled > taken) this.chunks.push(bytes.subarray(taken, filled));
    this.taken = filled;
  }
}
