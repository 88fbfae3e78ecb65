/**
 * Parses the head of a block entry in place, without allocating. The block has passed its checksum,
 * but a head that extends beyond `limit` is still rejected.
 */
import type { Key } from "../../base/bytes.ts";

/** Marks a size whose varint has more than two bytes. */
const LONG = -1;

/** The fields of one head. A reader reuses one instance for all entries. */
export class EntryHead {
  /** Length of the prefix that the key shares with the previous one. */
  shared = 0;
  /** The rest of the key, from `keyStart` to `keyEnd`, where the next head starts. */
  keyStart = 0;
  keyEnd = 0;
  isTombstone = false;
  valueSize = 0;
  /** Length of the common prefix that the last `compare` found. */
  matched = 0;
  private at = 0;

  /** Reads the head at `offset`. False where it does not end by `limit`. */
  read(bytes: Uint8Array, offset: number, limit: number): boolean {
    // Fast path: nearly all key sizes are below 128. A truncated head fails the last comparison.
    const shared = bytes[offset]!;
    const unshared = bytes[offset + 1]!;
    let size = bytes[offset + 2]!;
    let at = offset + 3;
    if (size > 0x7f) {
      const more = bytes[at++]!;
      size = more > 0x7f ? LONG : (size & 0x7f) | (more << 7);
    }
    if (shared > 0x7f || unshared > 0x7f || size === LONG) {
      return this.readLong(bytes, offset, limit);
    }
    this.shared = shared;
    this.keyStart = at;
    this.keyEnd = at + unshared;
    this.isTombstone = size === 0;
    this.valueSize = size === 0 ? 0 : size - 1;
    return this.keyEnd <= limit;
  }

  /**
   * Compares the entry's key with `key`, starting at byte `from`. The first `from` bytes must be
   * equal, and the entry's stored suffix must begin there. The result is negative, zero or positive
   * as the entry's key is less, equal or greater.
   */
  compare(bytes: Uint8Array, key: Key, from: number): number {
    const { keyStart, keyEnd } = this;
    const { length } = key;
    let i = from;
    for (let at = keyStart; at < keyEnd && i < length; at++, i++) {
      const difference = bytes[at]! - key.charCodeAt(i);
      if (difference !== 0) {
        this.matched = i;
        return difference;
      }
    }
    this.matched = i;
    return keyEnd - keyStart - (length - from);
  }

  private readLong(bytes: Uint8Array, offset: number, limit: number): boolean {
    this.at = offset;
    this.shared = this.varint(bytes);
    const unshared = this.varint(bytes);
    const size = this.varint(bytes);
    this.keyStart = this.at;
    this.keyEnd = this.at + unshared;
    this.isTombstone = size === 0;
    this.valueSize = size === 0 ? 0 : size - 1;
    // The first comparison fails if any varint was malformed (NaN).
    return this.keyEnd + this.shared + this.valueSize >= 0 && this.keyEnd <= limit;
  }

  private varint(bytes: Uint8Array): number {
    let value = 0;
    let unit = 1;
    for (let i = 0; i < 8; i++) {
      const byte = bytes[this.at++];
      // NaN fails every comparison with a limit.
      if (byte === undefined) return Number.NaN;
      value += (byte & 0x7f) * unit;
      if (byte < 0x80) return value;
      unit *= 0x80;
    }
    return Number.NaN;
  }
}
