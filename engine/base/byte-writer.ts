/** A growing buffer. */
import { type Key, writeKey } from "./bytes.ts";

/** Up to this length a loop copies faster than `set`. */
const SHORT = 48;

export class ByteWriter {
  bytes: Uint8Array = new Uint8Array(1024);
  view: DataView = new DataView(this.bytes.buffer);
  length = 0;

  /** Appends `count` bytes for the caller to fill, and returns their offset. Replaces `bytes`. */
  reserve(count: number): number {
    const at = this.length;
    this.length += count;
    if (this.length > this.bytes.length) this.#grow();
    return at;
  }

  byte(value: number): void {
    const at = this.reserve(1);
    this.bytes[at] = value;
  }

  /** Appends a one-byte string. */
  text(value: string): void {
    const at = this.reserve(value.length);
    writeKey(value as Key, this.bytes, at);
  }

  copy(from: Uint8Array, start: number = 0, end: number = from.length): void {
    let at = this.reserve(end - start);
    const { bytes } = this;
    if (end - start > SHORT) bytes.set(from.subarray(start, end), at);
    else for (let i = start; i < end; i++) bytes[at++] = from[i]!;
  }

  /** Returns a copy of the contents and empties the buffer. */
  take(): Uint8Array {
    const taken = this.bytes.slice(0, this.length);
    this.length = 0;
    return taken;
  }

  #grow(): void {
    const bytes = new Uint8Array(Math.max(this.length, 2 * this.bytes.length));
    bytes.set(this.bytes);
    this.bytes = bytes;
    this.view = new DataView(bytes.buffer);
  }
}
