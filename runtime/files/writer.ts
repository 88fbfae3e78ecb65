/**
 * Performs disk operations synchronously, for the worker thread. It writes only new files, which no
 * other thread uses yet.
 */
import {
  fdatasyncSync,
  fsyncSync,
  ftruncateSync,
  openSync,
  renameSync,
  unlinkSync,
  writevSync,
} from "node:fs";
import type { DiskOperation } from "../../engine/storage/disk.ts";
import { isLockRemoved, lockError, type PinnedDirectory } from "./directory.ts";
import { performOperations } from "./operations.ts";
import type { FileCalls, OperationFailure } from "./operations.ts";
import { FilePool } from "./pool.ts";

/** A job writes a table at a time. */
const MAX_OPEN = 8;
/** The node's thread restores a removed lock within half a second, unless it is busy. */
const LOCK_WAIT_MS = 2000;
const LOCK_POLL_MS = 20;

/** Synchronous versions of the system calls. */
export const IN_PLACE: FileCalls = {
  open: (path, flags, mode, after) => perform(() => openSync(path, flags, mode), after),
  writev: (fd, chunks, position, after) => perform(() => writevSync(fd, chunks, position), after),
  ftruncate: (fd, size, after) => perform(() => ftruncateSync(fd, size), after),
  fsync: (fd, after) => perform(() => fsyncSync(fd), after),
  fdatasync: (fd, after) => perform(() => fdatasyncSync(fd), after),
  rename: (path, to, after) => perform(() => renameSync(path, to), after),
  unlink: (path, after) => perform(() => unlinkSync(path), after),
};

export class DirectoryWriter {
  readonly #directoryFd: number;
  readonly #pool: FilePool;

  constructor(directory: PinnedDirectory) {
    this.#directoryFd = directory.fd;
    this.#pool = new FilePool(directory, MAX_OPEN);
    this.#pool.checkLock = () => waitForLock(directory);
  }

  /** Performs `operations` in order, up to the first failure. */
  perform(operations: readonly DiskOperation[]): OperationFailure | undefined {
    let outcome: OperationFailure | undefined;
    const done = (failure: OperationFailure | undefined): void => void (outcome = failure);
    performOperations(this.#pool, this.#directoryFd, operations, done, IN_PLACE);
    return outcome;
  }

  /** Closes the files; one that is written to again is opened again. */
  closeFiles(): void {
    this.#pool.closeAll();
  }
}

function waitForLock(directory: PinnedDirectory): void {
  for (let waitedMs = 0; isLockRemoved(directory); waitedMs += LOCK_POLL_MS) {
    if (waitedMs >= LOCK_WAIT_MS) throw lockError();
    Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, LOCK_POLL_MS);
  }
}

function perform<T>(
  call: () => T,
  after: (error: NodeJS.ErrnoException | null, result: T) => void,
): void {
  let result: T;
  try {
    result = call();
  } catch (error) {
    // As in Node, a failed call has no result.
    return (after as (error: NodeJS.ErrnoException) => void)(error as NodeJS.ErrnoException);
  }
  return after(null, result);
}
