/**
 * The disk port in memory, for `open(":memory:")`. An operation is complete at once. It may begin
 * with the files of a base, which it only reads: such a file is copied when it is first changed.
 */

import { assert, unreachable } from "../../engine/base/assert.ts";
import type { Ticket } from "../../engine/base/ids.ts";
import {
  type DiskFill,
  type DiskOperation,
  type DiskRead,
  type FileName,
  UNKNOWN_SIZE,
} from "../../engine/storage/disk.ts";
import type {
  DiskReader,
  Lane,
  ReadEffect,
  ReadInput,
  WriteEffect,
} from "../../engine/storage/disk.ts";
import { machineBytes } from "../memory.ts";
import { inMicrotask } from "../microtask.ts";
import type { Done } from "./disk.ts";
import type { NodeDisk } from "./node-disk.ts";
import type { OperationFailure, OperationsDone } from "./operations.ts";

interface MemoryFile {
  /** Zeros from `size` on. */
  bytes: Uint8Array;
  size: number;
}

type Base = Omit<DiskReader, "free">;

const MISSING = { ok: false, reason: "missing" } as const;

/** The disk counts as full when its files take half of the machine's or container's memory. */
export const MEMORY_DISK_BYTES: number = Math.floor(machineBytes() / 2);

export class MemoryDisk implements NodeDisk {
  readonly directory: string;
  readonly pinned: undefined = undefined;
  readonly keys: undefined = undefined;
  readonly lastReadUs: number = 0;
  readonly isEncrypted: boolean;
  readonly #base: Base | undefined;
  /** The files that are still those of the base. */
  readonly #unchanged: Set<FileName>;
  readonly #files = new Map<FileName, MemoryFile>();
  readonly #written = new Map<Lane, Ticket>();

  /** `directory` is a name for messages. */
  constructor(directory: string, base?: Base) {
    this.#base = base;
    this.#unchanged = new Set(base?.list());
    this.isEncrypted = base?.isEncrypted === true;
    this.directory = directory;
  }

  perform({ lane, ticket, operations }: WriteEffect, done: Done): void {
    const failure = this.#apply(operations);
    if (failure === undefined) this.#written.set(lane, ticket);
    inMicrotask(() =>
      done(
        failure === undefined
          ? { type: "written", ticket }
          : { type: "write_failed", ticket, reason: failure.reason, file: failure.file },
      ),
    );
  }

  performSlice(operations: readonly DiskOperation[], done: OperationsDone): void {
    const failure = this.#apply(operations);
    inMicrotask(() => done(failure));
  }

  performRead(
    { ticket, file, offset, length }: ReadEffect,
    done: (input: ReadInput) => void,
    failed: (error: unknown) => void,
  ): void {
    try {
      const result = this.read(file, offset, length);
      inMicrotask(() => done({ type: "read_done", ticket, result, waitedUs: 0 }));
    } catch (error) {
      inMicrotask(() => failed(error));
    }
  }

  lastWritten(lane: Lane): Promise<Ticket | undefined> {
    return Promise.resolve(this.#written.get(lane));
  }

  /** No other program can fill this disk. */
  reserveSpace(): void {}

  /** A disk in memory holds no file descriptors. */
  closeSome(): void {}

  close(): Promise<void> {
    this.#files.clear();
    this.#unchanged.clear();
    return Promise.resolve();
  }

  list(): readonly FileName[] {
    return [...this.#files.keys(), ...this.#unchanged].sort((a, b) => (a < b ? -1 : 1));
  }

  size(file: FileName): number | undefined {
    return this.#unchanged.has(file) ? this.#base!.size(file) : this.#files.get(file)?.size;
  }

  read(file: FileName, offset: number, length: number): DiskRead {
    if (this.#unchanged.has(file)) return this.#base!.read(file, offset, length);
    const chunk = this.#chunk(file, offset, length);
    return chunk === undefined ? MISSING : { ok: true, bytes: chunk.slice() };
  }

  readInto(file: FileName, offset: number, length: number, into: Uint8Array): DiskFill {
    if (this.#unchanged.has(file)) return this.#base!.readInto(file, offset, length, into);
    const chunk = this.#chunk(file, offset, length);
    if (chunk === undefined) return MISSING;
    into.set(chunk);
    return { ok: true, length: chunk.length };
  }

  free(): number {
    let free = MEMORY_DISK_BYTES;
    for (const { bytes } of this.#files.values()) free -= bytes.length;
    return Math.max(0, free);
  }

  #chunk(name: FileName, offset: number, length: number): Uint8Array | undefined {
    const file = this.#files.get(name);
    return file?.bytes.subarray(offset, Math.min(offset + length, file.size));
  }

  /**
   * Takes the file out of the base, with its bytes if they are needed. False if they are
   * unreadable.
   */
  #detach({ type, file }: Exclude<DiskOperation, { readonly type: "sync_directory" }>): boolean {
    try {
      const isDropped = type === "create" || type === "remove";
      const size = isDropped ? 0 : (this.size(file) ?? 0);
      if (size === UNKNOWN_SIZE) return false;
      const read = this.read(file, 0, size);
      if (!read.ok) return false;
      this.#files.set(file, { bytes: read.bytes, size: read.bytes.length });
      return this.#unchanged.delete(file);
    } catch {
      return false;
    }
  }

  /** Stops at the first failure. */
  #apply(operations: readonly DiskOperation[]): OperationFailure | undefined {
    const files = this.#files;
    for (const operation of operations) {
      if (operation.type === "sync_directory") continue;
      const name = operation.file;
      if (this.#unchanged.has(name)) {
        if (operation.type === "sync") continue;
        if (!this.#detach(operation)) return { reason: "io_error", file: name, code: "EIO" };
      }
      const file = operation.type === "create" ? undefined : files.get(name);
      if (operation.type === "create") files.set(name, { bytes: new Uint8Array(), size: 0 });
      else if (file === undefined) return { reason: "missing", file: name, code: "ENOENT" };
      else if (operation.type === "append") write(file, operation.bytes, operation.at ?? file.size);
      else if (operation.type === "truncate") truncate(file, operation.size);
      else if (operation.type === "remove") files.delete(name);
      else if (operation.type === "rename") {
        files.delete(name);
        this.#unchanged.delete(operation.to);
        files.set(operation.to, file);
      } else if (operation.type !== "sync") unreachable(operation);
    }
    return undefined;
  }
}

function write(file: MemoryFile, bytes: Uint8Array, at: number): void {
  const end = at + bytes.length;
  if (end > file.bytes.length) {
    const grown = new Uint8Array(Math.max(end, Math.ceil(1.5 * file.bytes.length)));
    grown.set(file.bytes);
    file.bytes = grown;
  }
  file.bytes.set(bytes, at);
  file.size = Math.max(file.size, end);
}

function truncate(file: MemoryFile, size: number): void {
  assert(size <= file.size, "a truncation does not extend a file");
  file.bytes.fill(0, size, file.size);
  file.size = size;
}
