/** A growing buffer. */
import { type Key, writeKey } from "./bytes.ts";
import { RangeCopier } from "./range-copier.ts";

export class ByteWriter {
  bytes: Uint8Array = new Uint8Array(1024);
  view: DataView = new DataView(this.bytes.buffer);
  length = 0;
  readonly #copier = new RangeCopier();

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
    const at = this.reserve(end - start);
    this.#copier.copy(from, start, end, this.bytes, this.view, at);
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
