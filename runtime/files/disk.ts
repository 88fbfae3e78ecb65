/**
 * The disk port for real files: one store's directory. Each lane performs its effects one after
 * another in the order they were given; the lanes, the slices of jobs and `read` effects run side
 * by side. Blocking reads are timed, so that the engine can choose between the two kinds.
 */
import type { Crc32 } from "../../engine/base/checksum.ts";
import type { Xxh32 } from "../../engine/base/xxhash.ts";
import { nodeCrc32 } from "./crc32.ts";
import { reusedBuffer } from "./reused-buffer.ts";
import { nodeXxh32 } from "./xxh32.ts";
import { assert } from "../../engine/base/assert.ts";
import type { Ticket } from "../../engine/base/ids.ts";
import type {
  DiskFill,
  DiskInput,
  DiskOperation,
  DiskRead,
  DiskReader,
  FileName,
  Lane,
  ReadEffect,
  ReadFailure,
  ReadInput,
  WriteEffect,
} from "../../engine/storage/disk.ts";
import { inMicrotask } from "../microtask.ts";
import { AsyncReader } from "./async-reader.ts";
import { withBlockingSyncs } from "./blocking-syncs.ts";
import { describeRefusal } from "./denials.ts";
import { makeDirectory, type PinnedDirectory } from "./directory.ts";
import { FileCheck, sampleOf } from "./file-check.ts";
import { finishRemovals, performOperations, later } from "./operations.ts";
import type { FileCalls, OperationFailure, OperationsDone } from "./operations.ts";
import { FilePool, MAX_OPEN, isOutOfDescriptors } from "./pool.ts";
import {
  fillFrom,
  listFiles,
  readFailure,
  readFrom,
  capacityIn,
  roomIn,
  sizeOf,
  isDeviceError,
} from "./reader.ts";
import { copyLinkedFiles } from "./linked-files.ts";
import { LockKeeper } from "./lock-keeper.ts";
import { lockDirectory } from "./lock.ts";
import type { Lock, Probes } from "./lock.ts";
import { Placeholder, RESTART_BYTES } from "./placeholder.ts";
import type { Logger } from "../log.ts";
import type { KeyRing } from "../../engine/storage/encryption/keys.ts";
import {
  EncryptionLayer,
  type Layout,
  PLAIN_LAYOUT,
} from "../../engine/storage/encryption/layer.ts";
import { NODE_CIPHER } from "../encryption/cipher.ts";

/** Called once for each effect, never before `perform` has returned. */
export type Done = (input: DiskInput) => void;

interface Task {
  readonly effect: WriteEffect;
  readonly done: Done;
}

interface LaneQueue {
  readonly tasks: Task[];
  running: boolean;
  /** The last effect that succeeded. */
  written?: Ticket;
  onIdle?: () => void;
  calls?: FileCalls;
}

const MAX_LOGGED_FAILURES = 1024;

export type OpenDisk =
  | { readonly ok: true; readonly disk: FileDisk }
  /** `detail` is an error message. No file was changed. */
  | { readonly ok: false; readonly detail: string };

/** Creates `directory` if it is missing, and locks it for this process. */
export function openDisk(
  directory: string,
  logger?: Logger,
  maxOpen: number = MAX_OPEN,
  probes?: Probes,
): OpenDisk {
  if (!("WebAssembly" in globalThis))
    return { ok: false, detail: "tables need WebAssembly for zstd: run Node without --jitless" };
  let lock: Lock | undefined;
  try {
    makeDirectory(directory);
    const locked = lockDirectory(directory, probes);
    if (!locked.ok) return locked;
    lock = locked.lock;
    finishRemovals(locked.pinned);
    copyLinkedFiles(locked.pinned);
    return { ok: true, disk: new FileDisk(locked.pinned, lock, logger, maxOpen) };
  } catch (error) {
    lock?.release();
    const why = describeRefusal(error, directory);
    return { ok: false, detail: `the data directory ${directory} cannot be used: ${why}` };
  }
}

export class FileDisk implements DiskReader {
  readonly crc32: Crc32 = nodeCrc32;
  readonly xxh32: Xxh32 = nodeXxh32;
  readonly logBuffer: (size: number) => Uint8Array = reusedBuffer();
  /** For messages: the path may lead elsewhere by now. */
  readonly directory: string;
  /** Valid until the disk is closed. */
  readonly pinned: PinnedDirectory;
  readonly check: FileCheck;
  /** The duration of the last blocking read, in microseconds. */
  lastReadUs = 0;
  /** The files as they are stored, without decryption. */
  readonly stored: DiskReader = {
    list: () => listFiles(this.pinned),
    size: (file) => sizeOf(this.#pool, file),
    read: (file, offset, length) => readFrom(this.#pool, file, offset, length),
    readInto: (file, offset, length, into) => fillFrom(this.#pool, file, offset, length, into),
    free: () => roomIn(this.pinned),
  };
  #layer: EncryptionLayer | undefined;
  #files: DiskReader = this.stored;
  readonly #lock: Lock;
  readonly #space: { capacity?: number; free?: number } = {};
  readonly #logger: Logger | undefined;
  readonly #loggedFailures = new Set<FileName>();
  #placeholder: Placeholder | undefined;
  /** An encrypted log needs a new segment after each start, even to vote. */
  #firstSegment: "unwritten" | "refused" | "written" = "unwritten";
  readonly #pool: FilePool;
  readonly #reader: AsyncReader;
  readonly #lanes: Readonly<Record<Lane, LaneQueue>> = {
    log: { tasks: [], running: false },
    table: { tasks: [], running: false },
  };
  /** Lanes and slices that are being performed. */
  #active = 0;
  #closed: Promise<void> | undefined;
  #onIdle: (() => void) | undefined;

  constructor(pinned: PinnedDirectory, lock: Lock, logger?: Logger, maxOpen: number = MAX_OPEN) {
    this.#logger = logger;
    this.pinned = pinned;
    this.directory = pinned.path;
    this.#lock = lock;
    this.#pool = new FilePool(this.pinned, maxOpen);
    this.#reader = new AsyncReader(this.pinned, this.#pool, logger);
    this.check = new FileCheck(
      pinned,
      this.#pool,
      new LockKeeper(pinned, lock, this.#pool, logger),
    );
  }

  /** From now on all reads and writes pass through the returned layer. */
  encrypt(ring: KeyRing): EncryptionLayer {
    this.#layer = new EncryptionLayer(this.stored, ring, NODE_CIPHER);
    this.#files = this.#layer;
    return this.#layer;
  }

  get isEncrypted(): boolean {
    return this.#layer !== undefined;
  }

  get keys(): KeyRing | undefined {
    return this.#layer?.ring;
  }

  get isClosed(): boolean {
    return this.#closed !== undefined;
  }

  /** Performs `effect` after the earlier effects of its lane. */
  perform(effect: WriteEffect, done: Done): void {
    assert(this.#closed === undefined, "a closed disk is not written to");
    const lane = this.#lanes[effect.lane];
    lane.tasks.push({ effect, done });
    if (lane.running) return;
    lane.running = true;
    this.#active += 1;
    inMicrotask(() => this.#nextTask(lane));
  }

  /** Waits for the effects that were given to `lane`. Resolves to the last one that succeeded. */
  async lastWritten(lane: Lane): Promise<Ticket | undefined> {
    const queue = this.#lanes[lane];
    if (queue.running) await new Promise<void>((resolve) => (queue.onIdle = resolve));
    return queue.written;
  }

  /** `failed` gets an error that says nothing about the file's data, as `read` would throw it. */
  performRead(
    effect: ReadEffect,
    done: (input: ReadInput) => void,
    failed: (error: unknown) => void,
  ): void {
    assert(this.#closed === undefined, "a closed disk is not read");
    const { ticket, offset } = effect;
    const retryOrFail = (error: unknown): void => {
      if (!isOutOfDescriptors(error)) return failed(error);
      return later(() => {
        if (!this.isClosed) this.performRead(effect, done, failed);
      });
    };
    let layout: Layout | ReadFailure;
    try {
      layout = this.#layer?.layoutOf(effect.file) ?? PLAIN_LAYOUT;
    } catch (error) {
      return queueMicrotask(() => retryOrFail(error));
    }
    if (typeof layout === "string") {
      const result = { ok: false, reason: layout } as const;
      return queueMicrotask(() => done({ type: "read_done", ticket, result, waitedUs: 0 }));
    }
    const { start, decrypt } = layout;
    return this.#reader.read({ ...effect, offset: start + offset }, (outcome, waitedUs) => {
      let result: DiskRead;
      try {
        result =
          outcome instanceof Uint8Array
            ? { ok: true, bytes: decrypt(offset, outcome) }
            : { ok: false, reason: readFailure(outcome) };
      } catch (error) {
        return retryOrFail(error);
      }
      return done({ type: "read_done", ticket, result, waitedUs });
    });
  }

  /**
   * Performs a slice of a job at once, beside the lanes. `done` is never called before this has
   * returned.
   */
  performSlice(operations: readonly DiskOperation[], done: OperationsDone): void {
    this.performStored(this.#layer?.translate(operations) ?? operations, done);
  }

  /** As `performSlice`, without encryption. */
  performStored(operations: readonly DiskOperation[], done: OperationsDone): void {
    assert(this.#closed === undefined, "a closed disk is not written to");
    this.#active += 1;
    queueMicrotask(() =>
      performOperations(this.#pool, this.pinned.fd, operations, (failure) => {
        this.#active -= 1;
        this.#logFailure(failure);
        done(failure);
        this.#endIfIdle();
      }),
    );
  }

  /**
   * Finishes pending effects, closes all files and unlocks the directory. Later calls only wait for
   * the first, because the descriptors and the directory may have been reused.
   */
  close(): Promise<void> {
    return (this.#closed ??= this.#close());
  }

  /** Keeps a placeholder file until the disk is closed; see `Placeholder`. */
  reserveSpace(reserveBytes: number, neededBytes: () => number): void {
    assert(this.#placeholder === undefined, "a directory has one placeholder");
    const keptBytes = this.isEncrypted ? RESTART_BYTES : 0;
    this.#placeholder = new Placeholder(this.pinned, reserveBytes, neededBytes, keptBytes);
  }

  /** The engine logs a full disk and missing files, but does not know other errors' codes. */
  #logFailure(failure: OperationFailure | undefined): void {
    if (failure?.reason !== "io_error") return;
    const { file, code } = failure;
    // The removal of a left-over file is repeated for as long as it fails.
    if (this.#loggedFailures.has(file)) return;
    if (this.#loggedFailures.size === MAX_LOGGED_FAILURES) this.#loggedFailures.clear();
    this.#loggedFailures.add(file);
    this.#logger?.log("error", "file operation failed", { file, code });
  }

  /** No child process will be started for reads; see `AsyncReader`. */
  readInProcess(): void {
    this.#reader.mayFork = false;
  }

  /** Lets fast syncs of the log run on this thread while `mayBlock()`. */
  allowBlockingSyncs(mayBlock: () => boolean): void {
    this.#lanes.log.calls = withBlockingSyncs(mayBlock);
  }

  /** Closes some files that were not used for long. */
  closeSome(): void {
    this.#pool.closeSome();
  }

  list(): readonly FileName[] {
    return this.#files.list();
  }

  size(file: FileName): number | undefined {
    return this.#files.size(file);
  }

  isDenied(file: FileName): boolean {
    return this.#pool.isDenied(file);
  }

  lacksDescriptor(file: FileName): boolean {
    return this.#pool.lacksDescriptor(file);
  }

  read(file: FileName, offset: number, length: number): DiskRead {
    const begun = performance.now();
    const read = this.#files.read(file, offset, length);
    this.lastReadUs = 1000 * (performance.now() - begun);
    return read;
  }

  readInto(file: FileName, offset: number, length: number, into: Uint8Array): DiskFill {
    const begun = performance.now();
    const fill = this.#files.readInto(file, offset, length, into);
    this.lastReadUs = 1000 * (performance.now() - begun);
    return fill;
  }

  capacity(): number {
    return this.#measure("capacity", capacityIn);
  }

  /** Bytes of the file system that this process may still fill. */
  free(): number {
    return this.#measure("free", roomIn);
  }

  /**
   * While the device fails, the last result stands. A write still finds out that the disk is full.
   */
  #measure(what: "capacity" | "free", measure: (directory: PinnedDirectory) => number): number {
    try {
      return (this.#space[what] = measure(this.pinned));
    } catch (error) {
      const last = this.#space[what];
      if (last === undefined || !isDeviceError(error)) throw error;
      return last;
    }
  }

  #nextTask(lane: LaneQueue): void {
    const task = lane.tasks.shift();
    if (task === undefined) {
      lane.running = false;
      lane.onIdle?.();
      this.#active -= 1;
      this.#endIfIdle();
      return;
    }
    const { ticket, operations } = task.effect;
    const stored = this.#layer?.translate(operations) ?? operations;
    const sample = task.effect.lane === "log" ? sampleOf(stored) : undefined;
    const isFirstSegment =
      this.#firstSegment !== "written" &&
      task.effect.lane === "log" &&
      operations.some(({ type }) => type === "create");
    if (isFirstSegment && this.#firstSegment === "refused") this.#placeholder?.releaseBlocks();
    const done: OperationsDone = (failure) => {
      this.#logFailure(failure);
      if (isFirstSegment) this.#firstSegment = failure === undefined ? "written" : "refused";
      if (failure === undefined) lane.written = ticket;
      if (failure === undefined && sample !== undefined) this.check.newest = sample;
      task.done(
        failure === undefined
          ? { type: "written", ticket }
          : { type: "write_failed", ticket, reason: failure.reason, file: failure.file },
      );
      this.#nextTask(lane);
    };
    performOperations(this.#pool, this.pinned.fd, stored, done, lane.calls);
  }

  async #close(): Promise<void> {
    if (this.#active > 0) await new Promise<void>((resolve) => (this.#onIdle = resolve));
    await this.#reader.close();
    if (this.#placeholder !== undefined) await this.#placeholder.close();
    this.#pool.closeAll();
    this.#lock.release();
  }

  #endIfIdle(): void {
    if (this.#active === 0) this.#onIdle?.();
  }
}
