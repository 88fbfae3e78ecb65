/**
 * Receives consecutive entries of a long scan without an object for any of them. The key is updated
 * in place, and a value is a range of the block or arena chunk that holds it.
 */
import { EMPTY_BYTES, type Key } from "../../base/bytes.ts";
import { type Entry, type Sink, TOMBSTONE } from "./types.ts";

export abstract class EntrySink implements Sink {
  key: Uint8Array = new Uint8Array(64);
  keyView: DataView = new DataView(this.key.buffer);
  keyLength = 0;
  /** Length of the prefix that the key shares with the previous one. */
  shared = 0;

  /**
   * Takes the value of `key` and may keep it; `end` is -1 for a tombstone. False stops the scan.
   */
  abstract accept(bytes: Uint8Array, start: number, end: number): boolean;

  acceptEntry(key: Key, entry: Entry): boolean {
    this.setKey(key);
    return this.acceptValue(entry);
  }

  /** As `acceptEntry`, for the key that has been set. */
  acceptValue(entry: Entry): boolean {
    return entry === TOMBSTONE
      ? this.accept(EMPTY_BYTES, 0, -1)
      : this.accept(entry, 0, entry.length);
  }

  setKey(text: Key): void {
    const { length } = text;
    if (length > this.key.length) this.grow(length);
    const { key } = this;
    const common = Math.min(length, this.keyLength);
    let at = 0;
    while (at < common && key[at] === text.charCodeAt(at)) at++;
    this.shared = at;
    for (; at < length; at++) key[at] = text.charCodeAt(at);
    this.keyLength = length;
  }

  /** Replaces what follows the first `shared` bytes of the key. */
  setSuffix(shared: number, bytes: Uint8Array, start: number, end: number): void {
    const length = shared + end - start;
    if (length > this.key.length) this.grow(length);
    const { key } = this;
    for (let from = start, to = shared; from < end; from++, to++) key[to] = bytes[from]!;
    this.shared = shared;
    this.keyLength = length;
  }

  private grow(length: number): void {
    const key = new Uint8Array(2 * length);
    key.set(this.key);
    this.key = key;
    this.keyView = new DataView(key.buffer);
  }
}
