/**
 * The simulated disk of one store. It performs write effects and slices of jobs, answers reads, and
 * decides what survives a crash. It behaves as badly as the disk port allows. Synced data is lost
 * only through `flip`, `spoil` and `misdirect`.
 *
 * The disk draws every choice from the stream that it is given, and has no clock: `start` returns
 * the duration of a track's next work, and the world calls `finish` after that time.
 *
 * Long because all of its operations, faults and crashes work on one private directory.
 */
import { assert, unreachable } from "../../engine/base/assert.ts";
import type { Ticket } from "../../engine/base/ids.ts";
import type {
  DiskFailure,
  DiskInput,
  DiskOperation,
  DiskFill,
  DiskRead,
  DiskReader,
  FileName,
  WriteEffect,
} from "../../engine/storage/disk.ts";
import { CountingReader, countWrites, type IoCount, noIo } from "../../engine/storage/io-counts.ts";
import { Content, pick, type Random } from "./content.ts";
import { Directory } from "./directory.ts";
import { appendedBytes, type DiskModel, durationUs, HEALTHY_DISK, readingUs } from "./model.ts";
import { filled, readerOf } from "./reader.ts";
import { type Track, Tracks } from "./tracks.ts";
import { faultyReader, type ReadFault } from "./read-fault.ts";

/** How a store goes down: its process alone (the page cache survives), or the machine's power. */
export type Crash = "process" | "power";

export type DiskResult =
  { readonly ok: true } | { readonly ok: false; readonly reason: DiskFailure };

/** The target of a misdirected write. */
interface Stray {
  readonly file: FileName;
  readonly offset: number;
  /** The next append to a file whose name has this prefix is misdirected. */
  readonly from: string;
}

/** Follows the changes of a disk. A clone has none. */
export interface DiskListener {
  /** Called after each successful operation except an append. */
  performed(operation: DiskOperation): void;
  /** All files were erased, or replaced by a copy. */
  replaced(): void;
}

const DONE: DiskResult = { ok: true };

export class SimulatedDisk implements DiskReader {
  /** Chance that a failed sync leaves its pages readable; see `Content.failSync`. */
  staleCaching = 0;
  /** What a store's process has asked of it. The kernel replaces it at each start. */
  served: IoCount = noIo();
  /** Only readers that `faultyReader` has made see it. */
  readFault: ReadFault | undefined;
  /** The files that such a fault has left out of a listing. */
  readonly hidden: Set<FileName> = new Set();
  /** The files whose reads have failed lately, although no byte of them has changed. */
  readonly misread: Set<FileName> = new Set();
  listener: DiskListener | undefined;
  #model: DiskModel;
  #directory = new Directory();
  #tracks = new Tracks();
  /** Sum of the sizes of all files. */
  #used = 0;
  /** The time of reads since the last `takeReadingUs`. */
  #readingUs = 0;
  #reads = 0;
  /** When the queue of `sharedBytesPerSecond` will be empty. */
  #queuedUntilUs = 0;
  #syncsToFail = 0;
  #stray: Stray | undefined;
  /** Files that the run has damaged, also those that are gone. */
  #harmed: Set<FileName> = new Set();
  #corrupted: Set<FileName> = new Set();

  constructor(model: DiskModel = HEALTHY_DISK) {
    this.#model = model;
  }

  get model(): DiskModel {
    return this.#model;
  }

  /** Changes the disk's model. Work already started keeps its duration. */
  become(model: DiskModel): void {
    this.#model = model;
  }

  /** Whether some work is started and not finished. */
  get busy(): boolean {
    return this.#tracks.running().length > 0;
  }

  /** Tracks with work that has not begun, and tracks whose work is under way. */
  get tracks(): { readonly waiting: readonly Track[]; readonly running: readonly Track[] } {
    return { waiting: this.#tracks.waiting(), running: this.#tracks.running() };
  }

  /** Puts an effect behind those that wait in its lane. */
  submit({ lane, ticket, operations }: WriteEffect): void {
    countWrites(this.served, operations);
    this.#tracks.submit(lane, { ticket, operations });
  }

  /** Puts a slice behind those of the same job. Its track is the job's ticket. */
  submitSlice(job: Ticket, operations: readonly DiskOperation[]): void {
    countWrites(this.served, operations);
    this.#tracks.submit(job, { ticket: job, operations });
  }

  /**
   * Starts the next work of a track: the microseconds until `finish` is due, or undefined where
   * none can be started.
   */
  start(random: Random, track: Track = "log", nowUs: number = 0): number | undefined {
    const work = this.#tracks.start(track);
    if (work === undefined) return undefined;
    const { operations } = work;
    return (
      durationUs(this.#model, operations, random) +
      this.transferUs(nowUs, appendedBytes(operations))
    );
  }

  /** Queues `bytes` for the shared bandwidth. Returns the time until they have passed. */
  transferUs(nowUs: number, bytes: number): number {
    const rate = this.#model.sharedBytesPerSecond;
    if (rate === undefined) return 0;
    this.#queuedUntilUs = Math.max(this.#queuedUntilUs, nowUs) + Math.ceil((bytes * 1e6) / rate);
    return this.#queuedUntilUs - nowUs;
  }

  /** Performs the started work of a track and answers it. */
  finish(random: Random, track: Track = "log"): DiskInput {
    const { ticket, operations } = this.#tracks.finish(track);
    for (const operation of this.translate(operations)) {
      const result = this.perform(operation, random);
      if (!result.ok) {
        const file = operation.type === "sync_directory" ? "." : operation.file;
        return { type: "write_failed", ticket, reason: result.reason, file };
      }
    }
    return { type: "written", ticket };
  }

  /** Performs one operation at once, with the failures of the model. */
  perform(operation: DiskOperation, random: Random): DiskResult {
    const model = this.#model;
    const syncs = operation.type === "sync" || operation.type === "sync_directory";
    const failure = syncs ? model.syncFailure : model.writeFailure;
    if ((failure > 0 && random() < failure) || (syncs && this.#syncsToFail > 0)) {
      if (syncs && this.#syncsToFail > 0) this.#syncsToFail -= 1;
      const content = operation.type === "sync" ? this.#directory.get(operation.file) : undefined;
      if (content !== undefined) {
        this.#used -= content.size;
        if (this.staleCaching > 0 && random() < this.staleCaching)
          content.failSync(random, model.tearing);
        else content.settle(random, model.tearing);
        this.#used += content.size;
      }
      return { ok: false, reason: "io_error" };
    }
    if (!syncs && model.spaceFailure > 0 && random() < model.spaceFailure) {
      if (operation.type === "append") this.#appendPrefix(operation, random);
      return { ok: false, reason: "no_space" };
    }
    return this.#perform(operation);
  }

  /**
   * The store crashes. A prefix of the running operations is performed, and a write among them may
   * be torn. A power loss also draws which unsynced data survives. Queued work is dropped.
   */
  crash(kind: Crash, random: Random): void {
    for (const { operations } of this.#tracks.clear())
      this.#interrupt(this.translate(operations), random);
    this.#stray = undefined;
    this.#syncsToFail = 0;
    this.#readingUs = 0;
    this.#reads = 0;
    if (kind === "process") return;
    this.#directory.settle(random);
    const contents = new Set([...this.#directory.entries()].map(([, content]) => content));
    for (const content of contents) content.settle(random, this.#model.tearing);
    this.#used = 0;
    for (const [, content] of this.#directory.entries()) this.#used += content.size;
  }

  /** Replaces the disk by an empty one. No work may be in progress. */
  erase(): void {
    this.#directory = new Directory();
    this.#tracks = new Tracks();
    this.#harmed = new Set();
    this.#corrupted = new Set();
    this.misread.clear();
    this.#used = 0;
    this.listener?.replaced();
  }

  /** Replaces all files by those of `copy`. */
  restore(copy: SimulatedDisk): void {
    this.erase();
    this.#directory = copy.#directory.clone();
    this.#used = copy.#used;
    this.listener?.replaced();
  }

  list(): readonly FileName[] {
    return [...this.#directory.entries()].map(([file]) => file).sort((a, b) => (a < b ? -1 : 1));
  }

  size(file: FileName): number | undefined {
    return this.#directory.get(file)?.size;
  }

  read(file: FileName, offset: number, length: number): DiskRead {
    const read = this.peek(file, offset, length);
    this.#reads += 1;
    this.#readingUs += readingUs(this.#model, read.ok ? read.bytes.length : 0);
    return read;
  }

  readInto(file: FileName, offset: number, length: number, into: Uint8Array): DiskFill {
    return filled(this.read(file, offset, length), into);
  }

  /** Bytes that appends may still take. */
  free(): number {
    return Math.max(0, this.#model.capacityBytes - this.#used);
  }

  /** Sum of the sizes of all files, in bytes. */
  get usedBytes(): number {
    return this.#used;
  }

  /** Whole microseconds that reads have taken since the last call. The caller waits that long. */
  takeReadingUs(): number {
    const whole = Math.floor(this.#readingUs);
    this.#readingUs -= whole;
    return whole;
  }

  /** Reads since the last call. */
  takeReadCount(): number {
    const reads = this.#reads;
    this.#reads = 0;
    return reads;
  }

  /** A reader for checkers, whose reads take no time. */
  observer(): DiskReader {
    return readerOf(this, (file, offset, length) => this.peek(file, offset, length));
  }

  /** A reader for the store's process. The kernel decides how long its reads take. */
  untimed(): DiskReader {
    return new CountingReader(faultyReader(this.observer(), this), this.served);
  }

  /** The files that were ever corrupted or misread; they may be gone by now. */
  get harmed(): ReadonlySet<FileName> {
    return this.#harmed;
  }

  /** The files whose stored bytes a fault has destroyed. Only they can excuse a lost copy. */
  get corrupted(): ReadonlySet<FileName> {
    return this.#corrupted;
  }

  /** For a fault that reports damage to the engine without changing a file. */
  noteHarm(file: FileName): void {
    this.misread.add(file);
    this.#harmed.add(file);
  }

  /** Bit rot: inverts the bits of `mask` in one byte of a synced file. */
  flip(file: FileName, offset: number, mask: number): void {
    this.#noteCorruption(file);
    this.#content(file).flip(offset, mask);
  }

  /** A latent error: reads that touch the sector of this byte fail with `io_error` from now on. */
  spoil(file: FileName, offset: number): void {
    this.#noteCorruption(file);
    this.#content(file).spoil(offset);
  }

  /**
   * The next append to a file whose name begins with `from` overwrites this place instead, and
   * leaves zeros at its own.
   */
  misdirect(file: FileName, offset: number, from: string = ""): void {
    this.#stray = { file, offset, from };
  }

  /** Whether a misdirected write is pending. `straighten` cancels it. */
  get goesAstray(): boolean {
    return this.#stray !== undefined;
  }

  straighten(): void {
    this.#stray = undefined;
  }

  /** The next `count` syncs fail, and drop what they should have made durable. */
  failSyncs(count: number): void {
    this.#syncsToFail = count;
  }

  /** Files that the hooks above have damaged, in ascending order. */
  damaged(): readonly FileName[] {
    return this.list().filter((file) => this.#content(file).damaged);
  }

  /** Whether a file's name and content survive a loss of power. */
  isDurable(file: FileName): boolean {
    return this.synced(file) && this.#directory.isDurable(file);
  }

  /** Whether all of a file's content is synced. */
  synced(file: FileName): boolean {
    return this.#directory.get(file)?.dirty === false;
  }

  /** An independent copy that behaves identically. */
  clone(): SimulatedDisk {
    const disk = new SimulatedDisk(this.#model);
    disk.#directory = this.#directory.clone();
    disk.#tracks = this.#tracks.clone();
    disk.staleCaching = this.staleCaching;
    disk.#used = this.#used;
    disk.#readingUs = this.#readingUs;
    disk.#queuedUntilUs = this.#queuedUntilUs;
    disk.#syncsToFail = this.#syncsToFail;
    disk.#stray = this.#stray;
    disk.#harmed = new Set(this.#harmed);
    disk.#corrupted = new Set(this.#corrupted);
    return disk;
  }

  /** A read that takes no time. */
  protected peek(file: FileName, offset: number, length: number): DiskRead {
    const content = this.#directory.get(file);
    if (content === undefined) return { ok: false, reason: "missing" };
    if (!content.readable(offset, length)) return { ok: false, reason: "io_error" };
    return { ok: true, bytes: content.read(offset, length) };
  }

  /** What is performed for a node's operations. This and `onStored` serve `EncryptedDisk`. */
  protected translate(operations: readonly DiskOperation[]): readonly DiskOperation[] {
    return operations;
  }

  protected onStored(_file: FileName, _offset: number, _bytes: Uint8Array): void {}

  #perform(operation: DiskOperation): DiskResult {
    const result = this.#change(operation);
    if (result.ok && operation.type !== "append") this.listener?.performed(operation);
    return result;
  }

  #change(operation: DiskOperation): DiskResult {
    switch (operation.type) {
      case "create":
        return this.#create(operation.file);
      case "append":
        return this.#append(operation.file, operation.bytes, operation.at);
      case "truncate":
        return this.#with(operation.file, (content) => {
          this.#used += operation.size - content.size;
          content.resize(operation.size);
        });
      case "sync":
        return this.#with(operation.file, (content) => content.sync());
      case "rename":
        return this.#with(operation.file, (content) => {
          this.#used -= this.#directory.get(operation.to)?.size ?? 0;
          if (this.#harmed.has(operation.file)) this.#harmed.add(operation.to);
          if (this.#corrupted.has(operation.file)) this.#corrupted.add(operation.to);
          this.#directory.change({ removed: operation.file, added: [operation.to, content] });
        });
      case "remove":
        return this.#with(operation.file, (content) => {
          this.#used -= content.size;
          this.#directory.change({ removed: operation.file });
        });
      case "sync_directory":
        this.#directory.sync();
        return DONE;
      default:
        return unreachable(operation);
    }
  }

  #with(file: FileName, action: (content: Content) => void): DiskResult {
    const content = this.#directory.get(file);
    if (content === undefined) return { ok: false, reason: "missing" };
    action(content);
    return DONE;
  }

  #create(file: FileName): DiskResult {
    const content = this.#directory.get(file);
    if (content === undefined) {
      if (this.free() === 0) return { ok: false, reason: "no_space" };
      this.#directory.change({ added: [file, new Content()] });
    } else {
      this.#used -= content.size;
      content.resize(0);
    }
    return DONE;
  }

  #append(file: FileName, bytes: Uint8Array, start?: number): DiskResult {
    const content = this.#directory.get(file);
    if (content === undefined) return { ok: false, reason: "missing" };
    const at = start ?? content.size;
    assert(at <= content.size, "an append leaves no gap");
    const zeros = content.size - at;
    const room = zeros + this.free();
    this.onStored(file, at, bytes.length > room ? bytes.subarray(0, room) : bytes);
    if (bytes.length > room) {
      // Like write(2), a full disk writes what fits, and then fails.
      this.#used += room - zeros;
      if (room > 0) content.write(at, bytes.slice(0, room));
      return { ok: false, reason: "no_space" };
    }
    this.#used += Math.max(0, bytes.length - zeros);
    const stray = this.#stray;
    if (stray === undefined || !file.startsWith(stray.from)) content.write(at, bytes);
    else this.#goAstray(file, at, bytes, stray);
    return DONE;
  }

  #goAstray(from: FileName, at: number, bytes: Uint8Array, { file, offset }: Stray): void {
    this.#stray = undefined;
    this.#content(from).miss(at, bytes.length);
    this.#noteCorruption(from);
    const victim = this.#directory.get(file);
    if (victim === undefined) return;
    this.#noteCorruption(file);
    const before = victim.size;
    victim.stray(offset, bytes);
    this.#used += victim.size - before;
  }

  #noteCorruption(file: FileName): void {
    this.#harmed.add(file);
    this.#corrupted.add(file);
  }

  #content(file: FileName): Content {
    const content = this.#directory.get(file);
    assert(content !== undefined, () => `the disk has a file ${file}`);
    return content;
  }

  /** Performs a prefix of `operations`, and a prefix of the write behind it. */
  #interrupt(operations: readonly DiskOperation[], random: Random): void {
    const count = pick(random, operations.length + 1);
    for (const operation of operations.slice(0, count)) {
      if (!this.#perform(operation).ok) return;
    }
    const next = operations[count];
    if (next?.type === "append") this.#appendPrefix(next, random);
  }

  #appendPrefix({ file, bytes, at }: DiskOperation & { type: "append" }, random: Random): void {
    this.#append(file, bytes.slice(0, pick(random, bytes.length + 1)), at);
  }
}
