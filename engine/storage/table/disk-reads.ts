/**
 * Reads that do not block the step (docs/design/storage.md). A reader runs as an *attempt*. While
 * the disk is slow, a read inside an attempt issues an asynchronous read and fails as `pending`.
 * The attempt goes on, to request whatever else it lacks, but its result is discarded. Its *waiter*
 * holds all requested bytes until an attempt succeeds, so it makes progress with a block cache of
 * any size. Waiters belong to the store's state, which lends them for one step.
 */
import type { Crc32 } from "../../base/checksum.ts";
import type { Xxh32 } from "../../base/xxhash.ts";
import { assert } from "../../base/assert.ts";
import * as idMap from "../../base/id-map.ts";
import type { DiskFill, DiskRead, DiskReader, FileName, ReadEffect, ReadInput } from "../disk.ts";
import { type Cause, countRead, type IoCounts, noIoCounts } from "../io-counts.ts";
import { FailingFiles, IO_ERROR } from "./failing-files.ts";
import { ReadLatency } from "./read-latency.ts";
import { admitsSmallRead, HOLDERS_BYTES, MAX_HELD_BYTES, RESERVE_BYTES } from "./read-memory.ts";
import { AHEAD_GROWTH, MAX_AHEAD_BYTES, MAX_ATTEMPT_BYTES } from "./read-memory.ts";
import { MAX_KEPT_AHEAD, PREFETCH_FROM } from "./read-memory.ts";
import { extentsOf, findWaiter, joinChunks, noWaiters, resultOf, WaitersEdit } from "./waiters.ts";
import type { Extent, MutableWaiter, Waiter, WaiterName, Waiters } from "./waiters.ts";

/** A waiter that makes no attempt for this long has ended. */
export const ABANDONED_MS: number = 5000;
/** The kind of an attempt between two steps. It gives up where another would request bytes. */
export const NO_WAIT = "no_wait";
/** The kind of an attempt that looks for bad sectors, and so never blocks. */
export const VERIFICATION = "verification";

const PENDING = { ok: false, reason: "pending" } as const;
const NO_WAITERS: readonly WaiterName[] = [];

type Gathered =
  { readonly ok: true; readonly chunks: readonly Uint8Array[] } | Extract<DiskFill, { ok: false }>;

export class DiskReads implements DiskReader {
  readonly latency: ReadLatency = new ReadLatency();
  readonly failing: FailingFiles = new FailingFiles();
  /** Reads since the start, for the metrics. */
  blockingReads: number = 0;
  asyncReads: number = 0;
  readonly io: IoCounts = noIoCounts();
  /** The cause of the next reads. */
  cause: Cause = "recovery";
  /** True if the next attempt is expected to need only a few blocks. */
  isSmall: boolean = false;
  /** True if the running attempt lacks bytes. */
  hasMissed: boolean = false;
  readonly #disk: DiskReader;
  readonly #lastReadUs: (() => number) | undefined;
  /** The waiters of the running step. `#waiters` is `#edited` once the step has changed it. */
  #waiters: Waiters = noWaiters();
  #edited: WaitersEdit | undefined;
  #effects: ReadEffect[] | undefined;
  #woken: WaiterName[] | undefined;
  /** The kind and the id identify the running attempt. */
  #kind: string | undefined;
  #id = 0;
  #waiter: MutableWaiter | undefined;
  #orderedBytes = 0;

  /**
   * `lastReadUs` gives the duration of the last read of `disk`. A driver that passes it must
   * perform `read` effects. Without it all reads block.
   */
  constructor(disk: DiskReader, lastReadUs?: () => number) {
    this.#disk = disk;
    this.#lastReadUs = lastReadUs;
  }

  beginStep(waiters: Waiters): void {
    this.#waiters = waiters;
    this.cause = "request";
    this.failing.beginStep();
    this.#edited = this.#effects = this.#woken = undefined;
  }

  /** Appends the step's reads to `effects`, and returns the waiters of the next state. */
  endStep(effects: { push(effect: ReadEffect): unknown }): Waiters {
    if (this.#effects !== undefined) for (const effect of this.#effects) effects.push(effect);
    this.#edited = this.#effects = undefined;
    return this.#waiters;
  }

  /** See `TableCache.attempt`. Without a `kind`, reads block. */
  beginAttempt(kind: string | undefined, id: number): void {
    assert(this.#kind === undefined, "attempts are not nested");
    this.#kind = kind;
    this.#id = id;
    this.#orderedBytes = 0;
    if (kind === undefined || findWaiter(this.#waiters, kind, id) === undefined) return;
    const waiter = this.#running();
    waiter.awaited = [];
    waiter.idleSince = undefined;
    this.#edit().queued.delete(waiter.name);
  }

  /** False if the attempt has to be repeated. */
  endAttempt(continues: boolean): boolean {
    const isComplete = !this.hasMissed;
    if (isComplete && this.#waiter !== undefined) {
      if (continues) this.advance();
      if (!continues || this.#waiter.held.size === 0) this.#edit().remove(this.#waiter);
    }
    this.#kind = this.#waiter = undefined;
    this.hasMissed = false;
    return isComplete;
  }

  /** The running attempt will not repeat what it has read so far. Only read-ahead stays held. */
  advance(): void {
    assert(!this.hasMissed, "an attempt that lacks bytes makes no progress");
    if (this.#waiter === undefined) return;
    const { name, held } = this.#waiter;
    const edit = this.#edit();
    if (name === edit.reserveOwner) edit.reserveOwner = undefined;
    let kept = 0;
    for (const [extent, isAhead] of [...held].reverse()) {
      if (isAhead && ++kept <= MAX_KEPT_AHEAD) continue;
      held.delete(extent);
      edit.release(extent, name);
    }
  }

  /** True if another attempt would still lack bytes. */
  isWaiting(kind: string, id: number): boolean {
    const waiter = findWaiter(this.#waiters, kind, id);
    return waiter !== undefined && this.#waits(waiter);
  }

  /** The reader has ended. Without this call its bytes are held for `ABANDONED_MS`. */
  release(kind: string, id: number): void {
    const waiter = findWaiter(this.#waiters, kind, id);
    if (waiter !== undefined) this.#edit().remove(waiter);
  }

  /** Call at every tick. */
  expire(nowMs: number): void {
    for (const waiters of this.#waiters.byKind.values()) {
      for (const waiter of idMap.values(waiters)) {
        if (this.#waits(waiter)) continue;
        const { name, idleSince } = waiter;
        if (idleSince === undefined) this.#edit().waiter(name.kind, name.id).idleSince = nowMs;
        else if (nowMs - idleSince >= ABANDONED_MS) this.#edit().remove(waiter);
        else if (name === this.#waiters.reserveOwner) this.#edit().reserveOwner = undefined;
      }
    }
  }

  complete({ ticket, result, waitedUs }: ReadInput): void {
    this.asyncReads += 1;
    this.latency.observeAsync(waitedUs);
    const { cause, file } = this.#edit().complete(ticket, result, (this.#woken ??= []));
    this.failing.note(file, result);
    countRead(this.io[cause], result.ok ? result.bytes.length : 0);
  }

  /** The waiters that should make their next attempt now. Call in the step of `complete`. */
  takeWoken(): readonly WaiterName[] {
    if (this.#woken === undefined && this.#waiters.queued.size === 0) return NO_WAITERS;
    const woken = this.#woken ?? [];
    this.#woken = undefined;
    let { bytes } = this.#waiters;
    for (const name of this.#waiters.queued) {
      const waiter = findWaiter(this.#waiters, name.kind, name.id);
      // The owner of the reserve never waits for memory.
      if (!this.#admit(waiter, bytes) && name !== this.#waiters.reserveOwner) continue;
      bytes += MAX_AHEAD_BYTES;
      this.#edit().queued.delete(name);
      woken.push(name);
    }
    return woken;
  }

  /** The next reads will lie in this range: an attempt requests it at once. */
  expect(file: FileName, start: number, end: number): void {
    if (this.#kind === NO_WAIT) return;
    if (!this.#defers(file) || this.#covering(file, end - 1) !== undefined) return;
    if (this.#hasRoom(MAX_HELD_BYTES)) this.#hold(this.#order(file, start, end, 0));
  }

  read(file: FileName, offset: number, length: number): DiskRead {
    if (this.#blocks(file)) {
      if (this.failing.hasFailedSlowly(file, offset, length)) return IO_ERROR;
      const read = this.#disk.read(file, offset, length);
      this.failing.noteBlocking(file, offset, length, read, this.#lastReadUs?.());
      this.#observe(read.ok ? read.bytes.length : 0);
      return read;
    }
    // A pending read is repeated, and must not cost a buffer each time.
    const held = this.#gather(file, offset, offset + length);
    if (held !== undefined) return held.ok ? { ok: true, bytes: joinChunks(held.chunks) } : held;
    const bytes = new Uint8Array(length);
    const fill = this.#readNow(file, offset, length, bytes);
    if (!fill.ok) return fill;
    return { ok: true, bytes: fill.length < length ? bytes.slice(0, fill.length) : bytes };
  }

  readInto(file: FileName, offset: number, length: number, into: Uint8Array): DiskFill {
    const held = this.#blocks(file) ? undefined : this.#gather(file, offset, offset + length);
    if (held === undefined) return this.#readNow(file, offset, length, into);
    if (!held.ok) return held;
    let filled = 0;
    for (const chunk of held.chunks) {
      into.set(chunk, filled);
      filled += chunk.length;
    }
    return { ok: true, length: filled };
  }

  #readNow(file: FileName, offset: number, length: number, into: Uint8Array): DiskFill {
    if (this.failing.hasFailedSlowly(file, offset, length)) return IO_ERROR;
    const fill = this.#disk.readInto(file, offset, length, into);
    this.failing.noteBlocking(file, offset, length, fill, this.#lastReadUs?.());
    this.#observe(fill.ok ? fill.length : 0, length);
    return fill;
  }

  get crc32(): Crc32 | undefined {
    return this.#disk.crc32;
  }

  get xxh32(): Xxh32 | undefined {
    return this.#disk.xxh32;
  }

  get logBuffer(): DiskReader["logBuffer"] {
    return this.#disk.logBuffer;
  }

  get isEncrypted(): boolean {
    return this.#disk.isEncrypted === true;
  }

  readonly list = (): readonly FileName[] => this.#disk.list();
  readonly size = (file: FileName): number | undefined => this.#disk.size(file);
  readonly lacksDescriptor = (file: FileName): boolean =>
    this.#disk.lacksDescriptor?.(file) === true;
  readonly isDenied = (file: FileName): boolean => this.#disk.isDenied?.(file) === true;
  readonly free = (): number => this.#disk.free();
  readonly capacity = (): number => this.#disk.capacity?.() ?? 0;

  #defers(file: FileName): boolean {
    if (this.#kind === undefined) return false;
    if (this.latency.isSlow || this.hasMissed) return true;
    if (this.#lastReadUs === undefined) return false;
    return this.#kind === VERIFICATION || this.failing.has(file) || this.lacksDescriptor(file);
  }

  #blocks(file: FileName): boolean {
    return this.#waiter === undefined && !this.#defers(file);
  }

  #observe(filled: number, bytes: number = filled): void {
    this.blockingReads += 1;
    countRead(this.io[this.cause], filled);
    if (this.#lastReadUs !== undefined) this.latency.observeBlocking(this.#lastReadUs(), bytes);
  }

  /** Finds [start, end) in extents, and requests what is missing. Undefined: the read blocks. */
  #gather(file: FileName, start: number, end: number): Gathered | undefined {
    if (this.#kind === NO_WAIT && this.#defers(file)) {
      this.hasMissed = true;
      return PENDING;
    }
    const chunks: Uint8Array[] = [];
    let isComplete = true;
    for (let at = start; at < end;) {
      let extent = this.#covering(file, at);
      // A bad sector elsewhere in a wider extent says nothing about this range.
      const needsOwn = extent !== undefined && resultOf(this.#waiters, extent)?.ok === false;
      if (needsOwn)
        extent = extentsOf(this.#waiters, file).find((e) => e.start === start && e.end === end);
      if (extent === undefined) {
        if (!this.#defers(file)) return undefined;
        if (!this.#mayOrder(end - at)) return this.#withoutMemory();
        extent = needsOwn ? this.#order(file, start, end, 0) : this.#orderAhead(file, at, end);
      }
      const { sequence } = extent;
      const result = resultOf(this.#waiters, extent);
      const waiter = this.#hold(extent);
      if (sequence > 0 ? end >= extent.end : start <= extent.start) waiter.held.set(extent, false);
      if (Math.abs(sequence) >= PREFETCH_FROM && result?.ok === true)
        this.#prefetch(extent, result.bytes.length);
      const to = Math.min(end, extent.end);
      if (result === undefined) {
        if (!waiter.awaited.includes(extent)) waiter.awaited.push(extent);
        this.hasMissed = true;
        isComplete = false;
      } else if (!result.ok) return result;
      else {
        const chunk = result.bytes.subarray(at - extent.start, to - extent.start);
        chunks.push(chunk);
        if (at + chunk.length < to && isComplete) break;
      }
      at = to;
    }
    return isComplete ? { ok: true, chunks } : PENDING;
  }

  #covering(file: FileName, offset: number): Extent | undefined {
    // The running waiter's own come first: a wider one that has begun since may be in flight.
    let found: Extent | undefined;
    for (const extent of extentsOf(this.#waiters, file)) {
      if (offset < extent.start || offset >= extent.end) continue;
      if (this.#waiter?.held.has(extent) === true) return extent;
      found ??= extent;
    }
    // Another waiter's bytes may be older than the damage that verification looks for.
    return this.#kind === VERIFICATION ? undefined : found;
  }

  #hasRoom(limit: number): boolean {
    return this.#waiters.bytes < limit && this.#orderedBytes < MAX_ATTEMPT_BYTES;
  }

  #mayOrder(length: number): boolean {
    if (this.hasMissed && this.#orderedBytes >= MAX_ATTEMPT_BYTES) return false;
    if (this.isSmall && admitsSmallRead(this.#waiters, this.#kind!, this.#waiter, length))
      return true;
    return this.#admit(this.#waiter, this.#waiters.bytes);
  }

  /**
   * Whether the waiter may request more while `bytes` are held. It takes the reserve if it must.
   */
  #admit(waiter: Waiter | undefined, bytes: number): boolean {
    if (waiter === undefined || waiter.held.size === 0) return bytes < MAX_HELD_BYTES;
    if (bytes < HOLDERS_BYTES) return true;
    const owner = this.#waiters.reserveOwner ?? (this.#edit().reserveOwner = waiter.name);
    return owner === waiter.name && bytes < HOLDERS_BYTES + RESERVE_BYTES;
  }

  #withoutMemory(): typeof PENDING | undefined {
    if (this.hasMissed) return PENDING;
    const { name } = this.#running();
    if (name === this.#waiters.reserveOwner) return undefined;
    this.#edit().queued.add(name);
    this.hasMissed = true;
    return PENDING;
  }

  /** Requests [start, end), and more if it continues an extent of the same waiter. */
  #orderAhead(file: FileName, start: number, end: number): Extent {
    const waiter = this.#running();
    if (waiter.held.size === 0 || !this.#hasRoom(MAX_HELD_BYTES))
      return this.#order(file, start, end, 0);
    // Blocks in between may have been cached.
    const gap = 2 * (end - start);
    for (const last of extentsOf(this.#waiters, file).toReversed()) {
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

  #prefetch({ file, start, end, sequence }: Extent, length: number): void {
    const ascends = sequence > 0;
    const isLast = ascends ? length < end - start : start === 0;
    if (isLast || !this.#defers(file) || !this.#hasRoom(MAX_HELD_BYTES)) return;
    const bytes = Math.min(AHEAD_GROWTH * (end - start), MAX_AHEAD_BYTES);
    this.#hold(
      this.#covering(file, ascends ? end : start - 1) ??
        (ascends
          ? this.#order(file, end, end + bytes, sequence + 1)
          : this.#order(file, Math.max(0, start - bytes), start, sequence - 1)),
    );
  }

  #order(file: FileName, start: number, end: number, sequence: number): Extent {
    this.#orderedBytes += end - start;
    const extent = this.#edit().addExtent(file, start, end, sequence, this.cause);
    const { ticket } = extent;
    (this.#effects ??= []).push({ type: "read", ticket, file, offset: start, length: end - start });
    return extent;
  }

  #hold(extent: Extent): MutableWaiter {
    const waiter = this.#running();
    this.#edit().hold(extent, waiter);
    return waiter;
  }

  /** The waiter of the running attempt. */
  #running(): MutableWaiter {
    return (this.#waiter ??= this.#edit().waiter(this.#kind!, this.#id));
  }

  #waits({ name, awaited }: Waiter): boolean {
    return awaited.length > 0 || this.#waiters.queued.has(name);
  }

  #edit(): WaitersEdit {
    return (this.#waiters = this.#edited ??= new WaitersEdit(this.#waiters));
  }
}
