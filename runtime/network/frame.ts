/** Cuts a stream of bytes into frames: a length of four bytes, big-endian, and that many bytes. */

const LENGTH_BYTES = 4;
/** A frame longer than this counts as corrupt. Snapshot chunks are far smaller. */
export const MAX_FRAME_BYTES: number = 64 << 20;
/** The size of the slabs from which Node cuts small buffers. */
const SMALL_BUFFER_BYTES = 8 << 10;

export class FrameSplitter {
  readonly #maxBytes: number;
  /** The incomplete frame from earlier chunks. */
  #rest: Buffer[] = [];
  #size = 0;
  /** Bytes of the frame that has begun, with its length; 0 before the length is known. */
  #wanted = 0;

  constructor(maxBytes: number) {
    this.#maxBytes = maxBytes;
  }

  /**
   * Hands each whole frame to `take`, as a view of `chunk` or of a fresh buffer. Returns an error
   * message if the stream is corrupt: a frame is too long, or `take` returned false.
   */
  push(chunk: Buffer, take: (message: Uint8Array) => boolean): string | undefined {
    let data = chunk;
    if (this.#size > 0) {
      this.#rest.push(chunk);
      this.#size += chunk.length;
      // The chunks of a large frame are joined once, when the last has arrived.
      if (this.#size < this.#wanted) return undefined;
      data = Buffer.concat(this.#rest, this.#size);
    }
    this.#rest = [];
    this.#size = 0;
    this.#wanted = 0;
    let at = 0;
    while (data.length - at >= LENGTH_BYTES) {
      const length = data.readUInt32BE(at);
      if (length > this.#maxBytes) return `a frame of ${length} bytes is too long`;
      const end = at + LENGTH_BYTES + length;
      if (end > data.length) {
        this.#wanted = LENGTH_BYTES + length;
        break;
      }
      if (!take(data.subarray(at + LENGTH_BYTES, end))) return "a message is malformed";
      at = end;
    }
    if (at < data.length) {
      this.#rest = [data.subarray(at)];
      this.#size = data.length - at;
    }
    return undefined;
  }
}

/**
 * `frame`, or a copy if it is a small part of a large buffer. A log entry is a view of its frame,
 * and would otherwise keep the snapshot chunk that arrived with it in memory.
 */
export function withoutLargeBuffer(frame: Uint8Array): Uint8Array {
  if (frame.buffer.byteLength <= Math.max(SMALL_BUFFER_BYTES, 4 * frame.length)) return frame;
  const copy = Buffer.allocUnsafeSlow(frame.length);
  copy.set(frame);
  return copy;
}
