/** All entries of one data block with their whole keys, for a job. It is at one of them. */
import { EMPTY_BYTES } from "../../base/bytes.ts";
import type { Block } from "./block-reader.ts";
import { compareKeys, EntryBytes, type KeyBytes, NO_VALUE, wordsOf } from "./entry-bytes.ts";
import { EntryHead } from "./entry-head.ts";

/** Each entry takes `STRIDE` numbers: the start and end of its key, and those of its value. */
const STRIDE = 4;

export class BlockEntries extends EntryBytes {
  count = 0;
  /** The current entry. */
  at = 0;
  /** The block; undefined once an entry has been removed or replaced. */
  block: Block | undefined = undefined;
  /** The block as its file has it. */
  sealed: Uint8Array = EMPTY_BYTES;
  private places: Int32Array = new Int32Array(16 * STRIDE);
  private readonly head: EntryHead = new EntryHead();

  /** Decodes `block` (kept), and moves to its first entry. False if its entries are malformed. */
  read(block: Block, sealed: Uint8Array): boolean {
    this.block = block;
    this.sealed = sealed;
    this.values = block.bytes;
    this.valueWords = wordsOf(block.bytes);
    this.count = this.keyStart = this.keyEnd = 0;
    for (let group = 0; group < block.groups; group++)
      if (!this.readGroup(block, group)) return false;
    this.moveTo(0);
    return true;
  }

  moveTo(index: number): void {
    const { places } = this;
    const place = STRIDE * index;
    this.at = index;
    this.keyStart = places[place]!;
    this.keyEnd = places[place + 1]!;
    this.valueStart = places[place + 2]!;
    this.valueEnd = places[place + 3]!;
  }

  /** Whether the last key is below `bound`, or there is none. Moves to the first entry. */
  endsBefore(bound: KeyBytes | undefined): boolean {
    this.moveTo(this.count - 1);
    const isBelow = bound === undefined || compareKeys(this, bound) < 0;
    this.moveTo(0);
    return isBelow;
  }

  /** Replaces the current entry by a tombstone. */
  deleteValue(): void {
    this.valueEnd = this.places[STRIDE * this.at + 3] = NO_VALUE;
    this.block = undefined;
  }

  /** Keeps the entries that `isKept` accepts while they are current, and moves to the first. */
  retain(isKept: (entries: this) => boolean): void {
    const { places, count } = this;
    let kept = 0;
    for (let i = 0; i < count; i++) {
      this.moveTo(i);
      if (!isKept(this)) continue;
      if (kept < i) places.copyWithin(STRIDE * kept, STRIDE * i, STRIDE * (i + 1));
      kept += 1;
    }
    if (kept < count) this.block = undefined;
    this.count = kept;
    this.moveTo(0);
  }

  private readGroup(block: Block, group: number): boolean {
    const { head } = this;
    const { bytes } = block;
    const end = block.headEnd(group);
    let value = block.valueStart(group);
    for (let at = block.headStart(group); at < end; at = head.keyEnd) {
      if (!head.read(bytes, at, end) || !this.appendKey(bytes)) return false;
      const place = STRIDE * this.count++;
      if (place === this.places.length) this.growPlaces();
      const { places } = this;
      places[place] = this.keyStart;
      places[place + 1] = this.keyEnd;
      places[place + 2] = value;
      value += head.valueSize;
      places[place + 3] = head.isTombstone ? NO_VALUE : value;
    }
    return value === block.valueEnd(group);
  }

  /** Puts the key of `head` behind the current one. False unless it is greater. */
  private appendKey(bytes: Uint8Array): boolean {
    const { head, keyStart: before, keyEnd: start } = this;
    const { shared } = head;
    if (shared > start - before) return false;
    const end = start + shared + head.keyEnd - head.keyStart;
    this.reserveKeys(end, start);
    const { keys, keyWords } = this;
    for (let i = 0; i < shared; i += 4)
      keyWords.setInt32(start + i, keyWords.getInt32(before + i, true), true);
    for (let from = head.keyStart, to = start + shared; to < end;) keys[to++] = bytes[from++]!;
    this.keyStart = start;
    this.keyEnd = end;
    if (this.count === 0) return true;
    // A restart point does not state what it shares.
    let old = before + shared;
    let own = start + shared;
    for (; old < start && own < end && keys[old] === keys[own]; old++) own++;
    return own < end && (old === start || keys[old]! < keys[own]!);
  }

  private growPlaces(): void {
    const places = new Int32Array(2 * this.places.length);
    places.set(this.places);
    this.places = places;
  }
}
