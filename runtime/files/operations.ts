/**
 * Performs a list of disk operations in order. Slow calls use the thread pool: syncs, large writes
 * and changes of the directory. By default small appends are synchronous, because a hop to a thread
 * and back takes 20 microseconds and the write 3.
 */
import { randomUUID } from "node:crypto";
import { constants, fdatasync, fsync, ftruncate, open, rename, unlink, writev } from "node:fs";
import { readdirSync, unlinkSync, writevSync } from "node:fs";
import { dirname, join } from "node:path";
import { unreachable } from "../../engine/base/assert.ts";
import type { DiskFailure, DiskOperation, FileName } from "../../engine/storage/disk.ts";
import { fileNumber } from "../../engine/storage/files.ts";
import { denialOf } from "./denials.ts";
import { createMode } from "../file-modes.ts";
import { inheritOwner } from "../file-owner.ts";
import { isOutOfDescriptors } from "./pool.ts";
import type { FilePool, OpenFile } from "./pool.ts";
import { type Directory, pathOf } from "./directory.ts";
import { OPEN_FILES_KEEP_NAMES, SYNCS_DIRECTORIES } from "../system.ts";

/** Which operation failed and how. */
export interface OperationFailure {
  readonly reason: DiskFailure;
  readonly file: FileName;
  /** The error code of the system call, such as `EIO`. */
  readonly code: string;
}

/** Called once, perhaps before the function that takes it has returned. */
export type OperationsDone = (failure: OperationFailure | undefined) => void;

/** For success Node passes null, and Deno sometimes undefined. */
type Failed = NodeJS.ErrnoException | null | undefined;
type After = (error: Failed) => void;

/** The system calls that may block, with Node's signatures. */
export interface FileCalls {
  open(path: string, flags: number, mode: number, after: (error: Failed, fd: number) => void): void;
  writev(
    fd: number,
    chunks: readonly Uint8Array[],
    position: number,
    after: (error: Failed, written: number) => void,
  ): void;
  ftruncate(fd: number, size: number, after: After): void;
  fsync(fd: number, after: After): void;
  fdatasync(fd: number, after: After): void;
  rename(path: string, to: string, after: After): void;
  unlink(path: string, after: After): void;
  /** Waits for a free file descriptor. Without it, the operation fails. */
  later?(retry: () => void): void;
}

const RETRY_MS = 50;
export const later = (retry: () => void): void => void setTimeout(retry, RETRY_MS);
export const ON_POOL: FileCalls = {
  open,
  writev,
  ftruncate,
  fsync,
  fdatasync,
  rename,
  unlink,
  later,
};

/** Appends of up to this many bytes are copied to the page cache at once. */
const INLINE_BYTES = 64 * 1024;

/**
 * Performs `operations` one after another up to the first failure. `directoryFd` is what
 * `sync_directory` syncs.
 */
export function performOperations(
  pool: FilePool,
  directoryFd: number,
  operations: readonly DiskOperation[],
  done: OperationsDone,
  calls: FileCalls = ON_POOL,
): void {
  const next = (at: number): void => {
    const operation = operations[at];
    if (operation === undefined) return done(undefined);
    const chunks = operation.type === "append" ? consecutive(operations, at) : [];
    const after: After = (error) => {
      if (!error) return next(at + Math.max(1, chunks.length));
      // Only opening a file fails this way, so the operation has had no effect.
      if (isOutOfDescriptors(error) && calls.later) return calls.later(() => next(at));
      const file = operation.type === "sync_directory" ? "." : operation.file;
      return done({ reason: failureOf(error, operation), file, code: error.code ?? error.message });
    };
    try {
      if (operation.type !== "sync" && operation.type !== "sync_directory") pool.checkLock?.();
      if (operation.type === "append") append(pool, operation, chunks, after, calls);
      else start(pool, directoryFd, operation, after, calls);
    } catch (error) {
      after(error as NodeJS.ErrnoException);
    }
  };
  next(0);
}

function start(
  pool: FilePool,
  directoryFd: number,
  operation: Exclude<DiskOperation, { type: "append" }>,
  after: After,
  calls: FileCalls,
): void {
  switch (operation.type) {
    case "create":
      return create(pool, operation.file, after, calls);
    case "truncate": {
      const { size } = operation;
      const file = pool.get(operation.file, "write");
      const ended = holding(pool, file, after);
      return calls.ftruncate(file.fd, size, (error) => {
        if (!error) Object.assign(file, { size, dataEnd: Math.min(file.dataEnd, size), cut: true });
        ended(error);
      });
    }
    case "sync": {
      const file = pool.get(operation.file, "write");
      const ended = holding(pool, file, after);
      // fdatasync persists a larger file size; a truncation needs fsync.
      const { cut } = file;
      file.cut = false;
      return cut ? calls.fsync(file.fd, ended) : calls.fdatasync(file.fd, ended);
    }
    case "rename":
      if (OPEN_FILES_KEEP_NAMES) pool.drop(operation.to);
      return calls.rename(pool.path(operation.file), pool.path(operation.to), (error) => {
        if (!error) pool.renamed(operation.file, operation.to);
        after(error);
      });
    case "remove":
      if (OPEN_FILES_KEEP_NAMES) return renameAndRemove(pool, operation.file, after, calls);
      if (fileNumber("log", operation.file) !== undefined) openIfPossible(pool, operation.file);
      return calls.unlink(pool.path(operation.file), (error) => {
        if (!error) pool.drop(operation.file);
        after(error);
      });
    case "sync_directory":
      return SYNCS_DIRECTORIES ? calls.fsync(directoryFd, after) : after(null);
    default:
      return unreachable(operation);
  }
}

/**
 * The blocks of an open file are freed when it is closed, which nothing waits for. Otherwise
 * `unlink` frees them, and the log's next sync would wait 12 ms for each segment.
 */
function openIfPossible(pool: FilePool, file: FileName): void {
  try {
    pool.get(file, "read");
  } catch {
    // `unlink` needs no descriptor, and reports a missing file.
  }
}

/** Names with an underscore are not listed as files of a store. */
const REMOVED_PREFIX = ".removed_";

/** Frees the name at once, even if a job or a read still has the file open. */
function renameAndRemove(pool: FilePool, file: FileName, after: After, calls: FileCalls): void {
  const path = pool.path(file);
  const removed = join(dirname(path), REMOVED_PREFIX + randomUUID());
  calls.rename(path, removed, (error) => {
    if (error) return after(error);
    pool.drop(file);
    return calls.unlink(removed, after);
  });
}

/** Removes the files that a crash in `renameAndRemove` has left. */
export function finishRemovals(directory: Directory): void {
  if (!OPEN_FILES_KEEP_NAMES) return;
  try {
    const path = pathOf(directory);
    for (const name of readdirSync(path))
      if (name.startsWith(REMOVED_PREFIX)) unlinkSync(join(path, name));
  } catch {
    // A reader still has one open. They only take space, and the next start tries again.
  }
}

/** Creates the file, or truncates it. */
const CREATE_FLAGS = constants.O_RDWR | constants.O_CREAT | constants.O_TRUNC;

function create(pool: FilePool, file: FileName, after: After, calls: FileCalls): void {
  pool.drop(file);
  const path = pool.path(file);
  calls.open(path, CREATE_FLAGS, createMode(path), (error, fd) => {
    if (isOutOfDescriptors(error) && pool.closeSome()) return create(pool, file, after, calls);
    if (error) return after(error);
    pool.add(file, fd);
    inheritOwner(path);
    return after(null);
  });
}

function append(
  pool: FilePool,
  { file: name, at }: Extract<DiskOperation, { type: "append" }>,
  chunks: readonly Uint8Array[],
  after: After,
  calls: FileCalls,
): void {
  const file = pool.get(name, "write");
  let total = 0;
  for (const chunk of chunks) total += chunk.length;
  let rest = chunks;
  let position = at ?? file.size;
  file.dataEnd = Math.max(file.dataEnd, dataEndOf(chunks, position));
  const advance = (written: number): void => {
    position += written;
    file.size = Math.max(file.size, position);
    rest = behind(rest, written);
  };
  if (total <= INLINE_BYTES) {
    while (rest.length > 0) advance(writevSync(file.fd, rest, position));
    return after(null);
  }
  const ended = holding(pool, file, after);
  const next = (): void => {
    if (rest.length === 0) return ended(null);
    calls.writev(file.fd, rest, position, (error, written) => {
      if (error) return ended(error);
      advance(written);
      next();
    });
  };
  next();
}

const ZEROS = Buffer.alloc(4096);

/** The offset after the last byte other than zero, or 0, if `chunks` are written at `position`. */
function dataEndOf(chunks: readonly Uint8Array[], position: number): number {
  let offset = position;
  let dataEnd = 0;
  for (const chunk of chunks) {
    let end = chunk.length;
    while (end >= ZEROS.length && ZEROS.compare(chunk, end - ZEROS.length, end) === 0)
      end -= ZEROS.length;
    while (end > 0 && chunk[end - 1] === 0) end--;
    if (end > 0) dataEnd = offset + end;
    offset += chunk.length;
  }
  return dataEnd;
}

/** `after`, until which `file` stays open. */
function holding(pool: FilePool, file: OpenFile, after: After): After {
  pool.hold(file);
  return (error) => {
    pool.release(file);
    after(error);
  };
}

/** The limit of one `writev` call. */
const MAX_CHUNKS = 1024;

/** The bytes of the append at `at` and of those to the same file that directly follow it. */
function consecutive(operations: readonly DiskOperation[], at: number): Uint8Array[] {
  const chunks: Uint8Array[] = [];
  const first = operations[at];
  for (let i = at; i < operations.length && chunks.length < MAX_CHUNKS; i++) {
    const operation = operations[i]!;
    if (operation.type !== "append" || first?.type !== "append") break;
    if (operation.file !== first.file) break;
    if (i > at && (operation.at ?? first.at) !== undefined) break;
    chunks.push(operation.bytes);
  }
  return chunks;
}

/** What remains of `chunks` after their first `written` bytes. */
function behind(chunks: readonly Uint8Array[], written: number): readonly Uint8Array[] {
  let skip = written;
  for (let i = 0; i < chunks.length; i++) {
    const chunk = chunks[i]!;
    if (skip < chunk.length) return [chunk.subarray(skip), ...chunks.slice(i + 1)];
    skip -= chunk.length;
  }
  return [];
}

/** Maps a system error of this operation to the engine's failure reason. */
function failureOf(error: NodeJS.ErrnoException, operation: DiskOperation): DiskFailure {
  const { code } = error;
  const syncs = operation.type === "sync" || operation.type === "sync_directory";
  if (code === "ENOSPC" || code === "EDQUOT") return syncs ? "io_error" : "no_space";
  return code === "ENOENT" ? "missing" : (denialOf(error) ?? "io_error");
}
