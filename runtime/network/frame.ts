/** Cuts a stream of bytes into frames: a length of four bytes, big-endian, and that many bytes. */

const LENGTH_BYTES = 4;
/** A frame longer than this counts as corrupt. Snapshot chunks are far smaller. */
export const MAX_FRAME_BYTES: number = 64 << 20;
/**
 * The frames of a chunk up to this size share one buffer. A log entry is a view of its frame, and
 * would keep a larger one in memory.
 */
const SHARED_BYTES = 8 << 10;

export class FrameSplitter {
  readonly #maxBytes: number;
  /** The length of the next frame, as far as its bytes have arrived, and their count. */
  #length = 0;
  #lengthBytes = 0;
  /** The frame that has begun, and how much of it has arrived. */
  #frame: Buffer | undefined;
  #filled = 0;

  constructor(maxBytes: number) {
    this.#maxBytes = maxBytes;
  }

  /**
   * Borrows `chunk`, and hands each whole frame to `take`, which may keep it. Returns an error
   * message if the stream is corrupt: a frame is too long, or `take` returned false.
   */
  push(chunk: Buffer, take: (message: Uint8Array) => boolean): string | undefined {
    let shared: Buffer | undefined;
    for (let at = 0; at < chunk.length;) {
      for (; this.#lengthBytes < LENGTH_BYTES; this.#lengthBytes++) {
        if (at === chunk.length) return undefined;
        this.#length = 256 * this.#length + chunk[at++]!;
      }
      const length = this.#length;
      if (length > this.#maxBytes) return `a frame of ${length} bytes is too long`;
      const end = Math.min(chunk.length, at + length - this.#filled);
      let frame: Buffer;
      if (end - at === length && chunk.length <= SHARED_BYTES) {
        frame = (shared ??= copyOf(chunk)).subarray(at, end);
      } else {
        frame = this.#frame ??= Buffer.allocUnsafeSlow(length);
        frame.set(chunk.subarray(at, end), this.#filled);
        this.#filled += end - at;
        if (this.#filled < length) return undefined;
      }
      at = end;
      this.#frame = undefined;
      this.#length = this.#lengthBytes = this.#filled = 0;
      if (!take(frame)) return "a message is malformed";
    }
    return undefined;
  }
}

/** Not from Node's pool, whose slabs a log entry would keep in memory. */
function copyOf(chunk: Buffer): Buffer {
  const copy = Buffer.allocUnsafeSlow(chunk.length);
  copy.set(chunk);
  return copy;
}
