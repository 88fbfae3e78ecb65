/**
 * Reads that do not block the step (docs/design/032-disk-reads.md). A reader runs as an *attempt*.
 * While the disk is slow, a read inside an attempt issues an asynchronous read and fails as
 * `pending`. The attempt goes on, to request whatever else it lacks, but its result is discarded.
 * Its *waiter* holds all requested bytes until an attempt succeeds, so it makes progress with a
 * block cache of any size.
 */
import { assert } from "../../base/assert.ts";
import type { DiskFill, DiskRead, DiskReader, FileName, ReadEffect, ReadInput } from "../disk.ts";
import { type Extent, Extents } from "./extents.ts";
import { ReadLatency } from "./read-latency.ts";
import type { Waiter, WaiterKind, WaiterName } from "./waiter.ts";

/** Beyond this size of all extents no new waiter starts. */
export const MAX_HELD_BYTES: number = 32 << 20;
/**
 * Waiters that hold bytes go on up to here, so that they can finish and release them. They could
 * then wait for each other for ever, so one at a time may use the reserve. Beyond that it blocks.
 */
const HOLDERS_BYTES = 1.5 * MAX_HELD_BYTES;
const RESERVE_BYTES = 0.5 * MAX_HELD_BYTES;
/** Beyond this, one attempt requests no more. */
const MAX_ATTEMPT_BYTES = 2 << 20;
/** Each extent of a sequential read is this many times the last, up to `MAX_AHEAD_BYTES`. */
const AHEAD_GROWTH = 8;
const MAX_AHEAD_BYTES = 256 << 10;
/** From this extent of a sequential read on, the next is requested before it is needed. */
const PREFETCH_FROM = 2;
/** The extents of read-ahead that a waiter keeps from one successful attempt to the next. */
const MAX_KEPT_AHEAD = 16;
/** A waiter that makes no attempt for this long has ended. */
export const ABANDONED_MS: number = 5000;

const PENDING = { ok: false, reason: "pending" } as const;
const NO_WAITERS: readonly WaiterName[] = [];

export class DiskReads implements DiskReader {
  readonly latency: ReadLatency = new ReadLatency();
  /** Reads since the start, for the metrics. */
  blockingReads: number = 0;
  asyncReads: number = 0;
  readBytes: number = 0;
  /** True if the running attempt lacks bytes. */
  hasMissed: boolean = false;
  readonly #disk: DiskReader;
  readonly #lastReadUs: (() => number) | undefined;
  readonly #extents: Extents<Waiter> = new Extents();
  readonly #waiters: Map<WaiterKind, Map<number, Waiter>> = new Map();
  /** Waiters that found no memory, oldest first. */
  readonly #queued: Set<Waiter> = new Set();
  #woken: Waiter[] = [];
  #reserveOwner: Waiter | undefined;
  /** Of the running attempt. */
  #kind: WaiterKind | undefined;
  #id = 0;
  #waiter: Waiter | undefined;
  #orderedBytes = 0;

  /**
   * `lastReadUs` gives the duration of the last read of `disk`. A driver that passes it must
   * perform `read` effects. Without it all reads block.
   */
  constructor(disk: DiskReader, lastReadUs?: () => number) {
    this.#disk = disk;
    this.#lastReadUs = lastReadUs;
  }

  get heldBytes(): number {
    return this.#extents.bytes;
  }

  get inFlight(): number {
    return this.#extents.inFlight;
  }

  /**
   * Runs `read`, which must change nothing unless `hasMissed` is false. Returns undefined if it has
   * to be repeated. A reader that `continues` later keeps its read-ahead.
   */
  attempt<T extends object>(
    kind: WaiterKind,
    id: number,
    read: () => T,
    continues: boolean = false,
  ): T | undefined {
    assert(this.#kind === undefined, "attempts are not nested");
    this.#kind = kind;
    this.#id = id;
    this.#orderedBytes = 0;
    const known = (this.#waiter = this.#find(kind, id));
    if (known !== undefined) {
      known.awaited.clear();
      known.idleSince = undefined;
      this.#queued.delete(known);
    }
    try {
      const result = read();
      if (this.hasMissed) return undefined;
      if (continues) this.advance();
      if (this.#waiter !== undefined && (!continues || this.#waiter.held.size === 0))
        this.#remove(this.#waiter);
      return result;
    } catch (error) {
      // Incomplete data may break any invariant. A real fault shows again in the last attempt.
      if (this.hasMissed) return undefined;
      throw error;
    } finally {
      this.#kind = undefined;
      this.#waiter = undefined;
      this.hasMissed = false;
    }
  }

  /** The running attempt will not repeat what it has read so far. Only read-ahead stays held. */
  advance(): void {
    assert(!this.hasMissed, "a void attempt makes no progress");
    const waiter = this.#waiter;
    if (waiter === undefined) return;
    if (waiter === this.#reserveOwner) this.#reserveOwner = undefined;
    let kept = 0;
    for (const [extent, isAhead] of [...waiter.held].reverse()) {
      if (isAhead && ++kept <= MAX_KEPT_AHEAD) continue;
      waiter.held.delete(extent);
      this.#extents.release(extent, waiter);
    }
  }

  /** True if another attempt would still lack bytes. */
  isWaiting(kind: WaiterKind, id: number): boolean {
    const waiter = this.#find(kind, id);
    return waiter !== undefined && this.#waits(waiter);
  }

  /** The reader has ended. Without this call its bytes are held for `ABANDONED_MS`. */
  release(kind: WaiterKind, id: number): void {
    const waiter = this.#find(kind, id);
    if (waiter !== undefined) this.#remove(waiter);
  }

  /** Call at every tick. */
  expire(nowMs: number): void {
    for (const waiters of this.#waiters.values()) {
      for (const waiter of waiters.values()) {
        if (this.#waits(waiter)) continue;
        if (waiter === this.#reserveOwner && waiter.idleSince !== undefined)
          this.#reserveOwner = undefined;
        if (nowMs - (waiter.idleSince ??= nowMs) >= ABANDONED_MS) this.#remove(waiter);
      }
    }
  }

  takeEffects(): readonly ReadEffect[] {
    return this.#extents.takeEffects();
  }

  complete({ ticket, result, waitedUs }: ReadInput): void {
    this.asyncReads += 1;
    if (result.ok) this.readBytes += result.bytes.length;
    this.latency.observeAsync(waitedUs);
    const extent = this.#extents.complete(ticket, result);
    for (const waiter of extent.holders) {
      if (waiter.awaited.delete(extent) && waiter.awaited.size === 0) this.#woken.push(waiter);
    }
  }

  /** The waiters that should make their next attempt now. */
  takeWoken(): readonly WaiterName[] {
    if (this.#woken.length + this.#queued.size === 0) return NO_WAITERS;
    const woken = this.#woken;
    this.#woken = [];
    let bytes = this.heldBytes;
    for (const waiter of this.#queued) {
      // The owner of the reserve never waits for memory.
      if (!this.#admit(waiter, bytes) && waiter !== this.#reserveOwner) continue;
      bytes += MAX_AHEAD_BYTES;
      this.#queued.delete(waiter);
      woken.push(waiter);
    }
    return woken;
  }

  /** The next reads will lie in this range: an attempt requests it at once. */
  expect(file: FileName, start: number, end: number): void {
    if (!this.#defers() || this.#covering(file, end - 1) !== undefined) return;
    if (this.#hasRoom(MAX_HELD_BYTES)) this.#hold(this.#order(file, start, end, 0));
  }

  read(file: FileName, offset: number, length: number): DiskRead {
    if (this.#blocks()) {
      const read = this.#disk.read(file, offset, length);
      this.#observe(read.ok ? read.bytes.length : 0);
      return read;
    }
    const bytes = new Uint8Array(length);
    const fill = this.readInto(file, offset, length, bytes);
    if (!fill.ok) return fill;
    return { ok: true, bytes: fill.length < length ? bytes.slice(0, fill.length) : bytes };
  }

  readInto(file: FileName, offset: number, length: number, into: Uint8Array): DiskFill {
    const held = this.#blocks() ? undefined : this.#gather(file, offset, offset + length, into);
    if (held !== undefined) return held;
    const fill = this.#disk.readInto(file, offset, length, into);
    this.#observe(length);
    return fill;
  }

  get hasOldRepairs(): boolean {
    return this.#disk.hasOldRepairs === true;
  }

  get isEncrypted(): boolean {
    return this.#disk.isEncrypted === true;
  }

  list(): readonly FileName[] {
    return this.#disk.list();
  }

  size(file: FileName): number | undefined {
    return this.#disk.size(file);
  }

  free(): number {
    return this.#disk.free();
  }

  #defers(): boolean {
    return this.#kind !== undefined && (this.latency.isSlow || this.hasMissed);
  }

  #blocks(): boolean {
    return this.#waiter === undefined && !this.#defers();
  }

  #observe(bytes: number): void {
    this.blockingReads += 1;
    this.readBytes += bytes;
    if (this.#lastReadUs !== undefined) this.latency.observeBlocking(this.#lastReadUs(), bytes);
  }

  /** Copies [start, end) from extents, and requests what is missing. Undefined: the read blocks. */
  #gather(file: FileName, start: number, end: number, into: Uint8Array): DiskFill | undefined {
    let isComplete = true;
    for (let at = start; at < end;) {
      let extent = this.#covering(file, at);
      // A bad sector elsewhere in a wider extent says nothing about this range.
      const needsOwn = extent?.result?.ok === false;
      if (needsOwn) extent = this.#extents.of(file).find((e) => e.start === start && e.end === end);
      if (extent === undefined) {
        if (!this.#defers()) return undefined;
        if (!this.#mayOrder()) return this.#withoutMemory();
        extent = needsOwn ? this.#order(file, start, end, 0) : this.#orderAhead(file, at, end);
      }
      const { result, sequence } = extent;
      const waiter = this.#hold(extent);
      if (sequence > 0 ? end >= extent.end : start <= extent.start) waiter.held.set(extent, false);
      if (Math.abs(sequence) >= PREFETCH_FROM && result?.ok === true) this.#prefetch(extent);
      const to = Math.min(end, extent.end);
      if (result === undefined) {
        waiter.awaited.add(extent);
        this.hasMissed = true;
        isComplete = false;
      } else if (!result.ok) return result;
      else {
        const part = result.bytes.subarray(at - extent.start, to - extent.start);
        into.set(part, at - start);
        if (at + part.length < to && isComplete)
          return { ok: true, length: at + part.length - start };
      }
      at = to;
    }
    return isComplete ? { ok: true, length: end - start } : PENDING;
  }

  #covering(file: FileName, offset: number): Extent<Waiter> | undefined {
    // The running waiter's own come first: a wider one that has begun since may be in flight.
    let found: Extent<Waiter> | undefined;
    for (const extent of this.#extents.of(file)) {
      if (offset < extent.start || offset >= extent.end) continue;
      if (this.#waiter?.held.has(extent) === true) return extent;
      found ??= extent;
    }
    return found;
  }

  #hasRoom(limit: number): boolean {
    return this.heldBytes < limit && this.#orderedBytes < MAX_ATTEMPT_BYTES;
  }

  #mayOrder(): boolean {
    if (this.hasMissed && this.#orderedBytes >= MAX_ATTEMPT_BYTES) return false;
    return this.#admit(this.#waiter, this.heldBytes);
  }

  /**
   * Whether the waiter may request more while `bytes` are held. It takes the reserve if it must.
   */
  #admit(waiter: Waiter | undefined, bytes: number): boolean {
    if (waiter === undefined || waiter.held.size === 0) return bytes < MAX_HELD_BYTES;
    if (bytes < HOLDERS_BYTES) return true;
    return (this.#reserveOwner ??= waiter) === waiter && bytes < HOLDERS_BYTES + RESERVE_BYTES;
  }

  #withoutMemory(): DiskFill | undefined {
    if (this.hasMissed) return PENDING;
    const waiter = this.#running();
    if (waiter === this.#reserveOwner) return undefined;
    this.#queued.add(waiter);
    this.hasMissed = true;
    return PENDING;
  }

  /** Requests [start, end), and more if it continues an extent of the same waiter. */
  #orderAhead(file: FileName, start: number, end: number): Extent<Waiter> {
    const waiter = this.#running();
    if (waiter.held.size === 0 || !this.#hasRoom(MAX_HELD_BYTES))
      return this.#order(file, start, end, 0);
    // Blocks in between may have been cached.
    const gap = 2 * (end - start);
    for (const last of this.#extents.of(file).toReversed()) {
      if (!waiter.held.has(last)) continue;
      const bytes = Math.min(AHEAD_GROWTH * (last.end - last.start), MAX_AHEAD_BYTES);
      const next = Math.abs(last.sequence) + 1;
      if (start >= last.end && start - last.end <= gap)
        return this.#order(file, start, Math.max(end, start + bytes), next);
      if (start < last.start && last.start - end <= gap)
        return this.#order(file, Math.max(0, Math.min(start, end - bytes)), end, -next);
    }
    return this.#order(file, start, end, 0);
  }

  #prefetch({ file, start, end, sequence, result }: Extent<Waiter>): void {
    const ascends = sequence > 0;
    const isLast = ascends ? result?.ok === true && result.bytes.length < end - start : start === 0;
    if (isLast || !this.#defers() || !this.#hasRoom(MAX_HELD_BYTES)) return;
    const bytes = Math.min(AHEAD_GROWTH * (end - start), MAX_AHEAD_BYTES);
    this.#hold(
      this.#covering(file, ascends ? end : start - 1) ??
        (ascends
          ? this.#order(file, end, end + bytes, sequence + 1)
          : this.#order(file, Math.max(0, start - bytes), start, sequence - 1)),
    );
  }

  #order(file: FileName, start: number, end: number, sequence: number): Extent<Waiter> {
    this.#orderedBytes += end - start;
    return this.#extents.add(file, start, end, sequence);
  }

  #hold(extent: Extent<Waiter>): Waiter {
    const waiter = this.#running();
    if (!waiter.held.has(extent)) waiter.held.set(extent, extent.sequence !== 0);
    extent.holders.add(waiter);
    return waiter;
  }

  /** The waiter of the running attempt. */
  #running(): Waiter {
    if (this.#waiter !== undefined) return this.#waiter;
    const [kind, id] = [this.#kind!, this.#id];
    const waiter: Waiter = { kind, id, held: new Map(), awaited: new Set(), idleSince: undefined };
    if (!this.#waiters.has(kind)) this.#waiters.set(kind, new Map());
    this.#waiters.get(kind)!.set(id, waiter);
    return (this.#waiter = waiter);
  }

  #find(kind: WaiterKind, id: number): Waiter | undefined {
    return this.#waiters.size === 0 ? undefined : this.#waiters.get(kind)?.get(id);
  }

  #waits(waiter: Waiter): boolean {
    return waiter.awaited.size > 0 || this.#queued.has(waiter);
  }

  #remove(waiter: Waiter): void {
    for (const extent of waiter.held.keys()) this.#extents.release(extent, waiter);
    this.#queued.delete(waiter);
    if (waiter === this.#reserveOwner) this.#reserveOwner = undefined;
    const waiters = this.#waiters.get(waiter.kind)!;
    waiters.delete(waiter.id);
    if (waiters.size === 0) this.#waiters.delete(waiter.kind);
  }
}
