/**
 * Message framing of gRPC over a stream of bytes.
 *
 *     offset  size  field
 *     0       1     1 where the message is compressed, else 0
 *     1       4     length of the message, big-endian
 *     5       n     the message
 *
 * DATA frames of HTTP/2 need not align with messages.
 */

export const FRAME_HEADER_BYTES = 5;

/** What `MessageReader.next` found. */
export type Next =
  | { readonly type: "message"; readonly bytes: Uint8Array }
  /** The message is incomplete. */
  | { readonly type: "partial" }
  /** No bytes are buffered. */
  | { readonly type: "empty" }
  | { readonly type: "compressed"; readonly bytes: Uint8Array }
  | { readonly type: "too_large"; readonly size: number };

const PARTIAL: Next = { type: "partial" };
const EMPTY: Next = { type: "empty" };

const NO_BYTES = new Uint8Array(0);
/** The buffer of an incomplete message has at most so many times the bytes that have arrived. */
const GROWTH = 32;

/** Cuts a stream of chunks into messages, which may be kept. */
export class MessageReader {
  /** The window lets only this much of the message arrive, so its buffer need not be larger. */
  allowedBytes: number = Infinity;
  readonly #maxBytes: number;
  readonly #borrows: boolean;
  /** Unread from `#at` on. */
  #chunk: Uint8Array = NO_BYTES;
  #at = 0;
  /** The next message, as far as it has arrived. */
  #headerBytes = 0;
  #isCompressed = false;
  #length = 0;
  #body: Uint8Array = NO_BYTES;
  #filled = 0;

  /** Unless it only `borrows` its chunks, a message within one chunk is a view of that. */
  constructor(maxBytes: number, borrows: boolean = false) {
    this.#maxBytes = maxBytes;
    this.#borrows = borrows;
  }

  /** Bytes of the incomplete message. */
  get size(): number {
    return this.#headerBytes + this.#filled;
  }

  /** The length of the incomplete message with its header; 0 while that header is incomplete. */
  get wholeSize(): number {
    return this.#headerBytes === FRAME_HEADER_BYTES ? FRAME_HEADER_BYTES + this.#length : 0;
  }

  /** `next` must have used up the previous chunk, and so returned "empty" or "partial". */
  push(chunk: Uint8Array): void {
    this.#chunk = chunk;
    this.#at = 0;
  }

  next(): Next {
    const chunk = this.#chunk;
    for (; this.#headerBytes < FRAME_HEADER_BYTES; this.#headerBytes++) {
      if (this.#at === chunk.length) return this.#endChunk();
      const byte = chunk[this.#at++]!;
      if (this.#headerBytes === 0) this.#isCompressed = byte !== 0;
      else this.#length = 256 * this.#length + byte;
    }
    const length = this.#length;
    if (length > this.#maxBytes) return { type: "too_large", size: length };
    let bytes = chunk.subarray(this.#at, this.#at + length - this.#filled);
    this.#at += bytes.length;
    if (this.#borrows || bytes.length < length) {
      this.#append(bytes);
      if (this.#filled < length) return this.#endChunk();
      bytes = this.#body;
    }
    this.#body = NO_BYTES;
    this.#headerBytes = this.#length = this.#filled = 0;
    return { type: this.#isCompressed ? "compressed" : "message", bytes };
  }

  #endChunk(): Next {
    this.push(NO_BYTES);
    return this.#headerBytes === 0 ? EMPTY : PARTIAL;
  }

  #append(bytes: Uint8Array): void {
    const needed = this.#filled + bytes.length;
    if (needed > this.#body.length) {
      let size = this.#length;
      while (size > GROWTH * needed) size = Math.ceil(size / GROWTH);
      const body = Buffer.allocUnsafeSlow(Math.max(needed, Math.min(size, this.allowedBytes)));
      if (this.#filled > 0) body.set(this.#body.subarray(0, this.#filled));
      this.#body = body;
    }
    this.#body.set(bytes, this.#filled);
    this.#filled = needed;
  }
}
