/**
 * The content of one simulated file: what a reader sees, and what a loss of power may leave of it.
 *
 * Everything written since the last sync is kept as a list of changes. When power is lost each
 * sector takes the state it had after any of them, or a torn mix of two such states; what was
 * synced before is never touched. After a failed sync a sector may be stale: readers see its new
 * bytes, but no sync writes them until the sector is written again.
 */
import { assert } from "../../engine/base/assert.ts";
import { equalBytes } from "../../engine/base/bytes.ts";

/** Bytes that a disk writes all or not at all, unless it tears. */
export const SECTOR_BYTES = 512;

/** A stream of numbers in [0, 1), drawn one at a time. */
export type Random = () => number;

type Change =
  | { readonly type: "write"; readonly offset: number; readonly bytes: Uint8Array }
  | { readonly type: "resize"; readonly size: number };

/** The bytes that stood at `offset` before an unsynced change. */
interface Covered {
  readonly offset: number;
  readonly bytes: Uint8Array;
}

/** Owned by one disk. `clone` is cheap: the bytes are shared until either side writes. */
export class Content {
  /** Zeros behind `#size`. */
  #bytes = new Uint8Array(0);
  #isShared = false;
  #size = 0;
  #durableSize = 0;
  /** The oldest first. Putting them back, the newest first, gives the durable bytes. */
  #covered: Covered[] = [];
  #changes: Change[] = [];
  /** What the medium holds of each stale sector, by its number. */
  #stale = new Map<number, Uint8Array>();
  /** Numbers of sectors that cannot be read until they are written again. */
  #bad = new Set<number>();
  #damaged = false;

  get size(): number {
    return this.#size;
  }

  /** Whether bytes that were synced have been lost: by rot, a bad sector or a stray write. */
  get damaged(): boolean {
    return this.#damaged;
  }

  /** Whether a loss of power could change anything. */
  get dirty(): boolean {
    return this.#changes.length > 0 || this.#stale.size > 0;
  }

  /** Writes at `offset`, which may lie behind the end: the gap reads as zeros. Borrows `given`. */
  write(offset: number, given: Uint8Array): void {
    const bytes = given.slice();
    this.#cover(offset, offset + bytes.length);
    this.#put(offset, bytes);
    this.#size = Math.max(this.#size, offset + bytes.length);
    this.#changes.push({ type: "write", offset, bytes });
  }

  resize(size: number): void {
    if (size === this.#size) return;
    this.#cover(size, this.#size);
    this.#cut(size);
    this.#changes.push({ type: "resize", size });
    if (size === 0) {
      this.#damaged = false;
      this.#bad.clear();
    }
  }

  /** Everything written since the last sync, failed or not, survives whatever comes. */
  sync(): void {
    if (this.#stale.size > 0) {
      for (const sector of this.#writtenSectors()) this.#stale.delete(sector);
      for (const change of this.#changes) if (change.type === "resize") this.#cutStale(change.size);
    }
    if (this.#changes.length > 0) this.#changes = [];
    if (this.#covered.length > 0) this.#covered = [];
    this.#durableSize = this.#size;
  }

  /** A sync fails as on ext4 and XFS: the medium gets what a crash would leave, readers see all. */
  failSync(random: Random, tearing: number): void {
    const medium = this.clone();
    medium.settle(random, tearing);
    const sectors = this.#writtenSectors();
    this.sync();
    for (const sector of sectors) {
      const cached = this.read(sector * SECTOR_BYTES, SECTOR_BYTES);
      const stored = new Uint8Array(cached.length);
      stored.set(medium.read(sector * SECTOR_BYTES, cached.length));
      if (!equalBytes(stored, cached)) this.#stale.set(sector, stored);
    }
  }

  /** Whether no sector of [offset, offset + length) is bad. */
  readable(offset: number, length: number): boolean {
    if (this.#bad.size === 0) return true;
    const end = Math.min(this.#size, offset + length);
    for (let at = sectorOf(offset); at * SECTOR_BYTES < end; at++) {
      if (this.#bad.has(at)) return false;
    }
    return true;
  }

  /** Up to `length` bytes from `offset`, fresh. */
  read(offset: number, length: number): Uint8Array {
    return this.#bytes.slice(offset, Math.min(this.#size, offset + length));
  }

  /**
   * The power is gone: every sector changed since the last sync, and the size, fall back to what
   * they were after some prefix of the changes, each on its own; some sectors tear.
   * `tearing` is the chance of a changed sector to be torn.
   */
  settle(random: Random, tearing: number): void {
    const stale = this.#stale;
    if (stale.size > 0) this.#stale = new Map();
    this.#settleChanges(random, tearing);
    for (const [sector, bytes] of stale) {
      const at = sector * SECTOR_BYTES;
      if (at < this.#size) this.#put(at, bytes.subarray(0, this.#size - at));
    }
  }

  #settleChanges(random: Random, tearing: number): void {
    const changes = this.#changes;
    if (changes.length === 0) return;
    const sizes = [this.#durableSize];
    let low = this.#durableSize;
    let size = this.#durableSize;
    let high = size;
    for (const change of changes) {
      const at = change.type === "write" ? change.offset : change.size;
      size = change.type === "write" ? Math.max(size, at + change.bytes.length) : change.size;
      low = Math.min(low, at);
      high = Math.max(high, size);
      sizes.push(size);
    }
    const start = low - (low % SECTOR_BYTES);
    const settled = this.#settled(start, high, random, tearing);
    const end = sizes[pick(random, sizes.length)]!;
    this.#cut(Math.min(start, end));
    if (end > start) this.#put(start, settled.subarray(0, end - start));
    this.#size = end;
    this.sync();
  }

  /** Inverts the bits of `mask` in the byte at `offset`, durably. */
  flip(offset: number, mask: number): void {
    assert(offset < this.#size && mask > 0 && mask < 256, "a bit of the file rots");
    assert(!this.dirty, "bits rot in synced files");
    const byte = this.read(offset, 1)[0]!;
    this.#put(offset, Uint8Array.of(byte ^ mask));
    this.#damaged = true;
  }

  /** The sector of the byte at `offset` cannot be read any more. */
  spoil(offset: number): void {
    assert(offset < this.#size, "a sector of the file goes bad");
    this.#bad.add(sectorOf(offset));
    this.#damaged = true;
  }

  /** A write that was meant for another place lands here: what stood at `offset` is lost. */
  stray(offset: number, bytes: Uint8Array): void {
    this.write(offset, bytes);
    this.#damaged = true;
  }

  /** A write that was meant for `offset` has gone elsewhere: zeros stand in its place. */
  miss(offset: number, length: number): void {
    this.write(offset, new Uint8Array(length));
    this.#damaged = true;
  }

  clone(): Content {
    const copy = new Content();
    copy.#bytes = this.#bytes;
    copy.#isShared = this.#isShared = true;
    copy.#size = this.#size;
    copy.#durableSize = this.#durableSize;
    copy.#covered = [...this.#covered];
    copy.#changes = [...this.#changes];
    copy.#stale = new Map(this.#stale);
    copy.#bad = new Set(this.#bad);
    copy.#damaged = this.#damaged;
    return copy;
  }

  #writtenSectors(): ReadonlySet<number> {
    const sectors = new Set<number>();
    for (const change of this.#changes) {
      if (change.type !== "write" || change.bytes.length === 0) continue;
      const end = change.offset + change.bytes.length;
      for (let at = sectorOf(change.offset); at * SECTOR_BYTES < end; at++) sectors.add(at);
    }
    return sectors;
  }

  #cutStale(size: number): void {
    for (const [sector, bytes] of this.#stale) {
      const kept = size - sector * SECTOR_BYTES;
      if (kept > 0) this.#stale.set(sector, bytes.subarray(0, kept));
      else this.#stale.delete(sector);
    }
  }

  /** The bytes [start, end) as the draw leaves them. */
  #settled(start: number, end: number, random: Random, tearing: number): Uint8Array {
    const settled = this.#durable(start, end);
    const versions = this.#changes.length + 1;
    for (let at = 0; at < settled.length; at += SECTOR_BYTES) {
      const stop = Math.min(at + SECTOR_BYTES, settled.length);
      const durable = settled.slice(at, stop);
      const sector = this.#changed(durable, start + at, pick(random, versions));
      settled.set(sector, at);
      if (random() < tearing) {
        const torn = pick(random, stop - at);
        const other = this.#changed(durable, start + at, pick(random, versions));
        settled.set(other.subarray(0, torn), at);
      }
    }
    return settled;
  }

  /** What the durable bytes at `start` are behind the first `count` changes. */
  #changed(durable: Uint8Array, start: number, count: number): Uint8Array {
    const bytes = durable.slice();
    const end = start + bytes.length;
    for (let i = 0; i < count; i++) {
      const change = this.#changes[i]!;
      if (change.type !== "write") {
        if (change.size < end) bytes.fill(0, Math.max(0, change.size - start));
        continue;
      }
      const from = Math.max(start, change.offset);
      const until = Math.min(end, change.offset + change.bytes.length);
      if (from >= until) continue;
      bytes.set(change.bytes.subarray(from - change.offset, until - change.offset), from - start);
    }
    return bytes;
  }

  /** The durable bytes of [start, end), zeros behind the durable end. */
  #durable(start: number, end: number): Uint8Array {
    const bytes = new Uint8Array(end - start);
    bytes.set(this.#bytes.subarray(start, Math.min(this.#durableSize, end)));
    for (const { offset, bytes: old } of this.#covered.toReversed()) {
      const [from, until] = [Math.max(start, offset), Math.min(end, offset + old.length)];
      if (from < until) bytes.set(old.subarray(from - offset, until - offset), from - start);
    }
    return bytes;
  }

  /** Remembers the bytes of [offset, end) below the durable end, before they are changed. */
  #cover(offset: number, end: number): void {
    const until = Math.min(end, this.#durableSize);
    if (offset < until) this.#covered.push({ offset, bytes: this.read(offset, until - offset) });
  }

  #cut(size: number): void {
    this.#writable(size).fill(0, size, this.#size);
    this.#size = size;
  }

  #put(offset: number, bytes: Uint8Array): void {
    const end = offset + bytes.length;
    if (this.#bad.size > 0) {
      for (let at = sectorOf(offset); at * SECTOR_BYTES < end; at++) this.#bad.delete(at);
    }
    this.#writable(end).set(bytes, offset);
  }

  /** The file's own bytes, with room up to `end`. */
  #writable(end: number): Uint8Array {
    const old = this.#bytes;
    if (!this.#isShared && end <= old.length) return old;
    this.#bytes = new Uint8Array(end <= old.length ? old.length : Math.max(end, 2 * old.length));
    this.#bytes.set(old);
    this.#isShared = false;
    return this.#bytes;
  }
}

const sectorOf = (offset: number): number => Math.floor(offset / SECTOR_BYTES);

/** A whole number in [0, count). */
export function pick(random: Random, count: number): number {
  return Math.min(count - 1, Math.floor(random() * count));
}
