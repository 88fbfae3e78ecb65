/** Synchronous positional reads of a data directory, from any thread. */
import { readSync, readdirSync, statSync } from "node:fs";
import type { Crc32 } from "../../engine/base/checksum.ts";
import type { Xxh32 } from "../../engine/base/xxhash.ts";
import {
  type DiskFailure,
  type DiskFill,
  type DiskRead,
  type DiskReader,
  type FileName,
  UNKNOWN_SIZE,
} from "../../engine/storage/disk.ts";
import { nodeCrc32 } from "./crc32.ts";
import { nodeXxh32 } from "./xxh32.ts";
import { type Directory, pathOf } from "./directory.ts";
import { CLAIM_PREFIX } from "./lock.ts";
import { FilePool } from "./pool.ts";
import { spaceAt } from "./space.ts";
import { constants } from "node:os";

/** Files that a `DirectoryReader` keeps open. */
const MAX_OPEN = 64;

/**
 * Reads a directory without locking it, for the worker thread and for inspection tools. A file must
 * not grow while it is read here.
 */
export class DirectoryReader implements DiskReader {
  readonly crc32: Crc32 = nodeCrc32;
  readonly xxh32: Xxh32 = nodeXxh32;
  readonly #directory: Directory;
  readonly #pool: FilePool;

  constructor(directory: Directory) {
    this.#directory = directory;
    this.#pool = new FilePool(directory, MAX_OPEN);
  }

  list(): readonly FileName[] {
    return listFiles(this.#directory);
  }

  size(file: FileName): number | undefined {
    return sizeOf(this.#pool, file);
  }

  read(file: FileName, offset: number, length: number): DiskRead {
    return readFrom(this.#pool, file, offset, length);
  }

  readInto(file: FileName, offset: number, length: number, into: Uint8Array): DiskFill {
    return fillFrom(this.#pool, file, offset, length, into);
  }

  free(): number {
    return roomIn(this.#directory);
  }

  /** Closes all open files. */
  close(): void {
    this.#pool.closeAll();
  }
}

/** Bytes of the file system of `directory` that this process may still fill. */
export function roomIn(directory: Directory): number {
  return spaceAt(pathOf(directory)).free;
}

export const capacityIn = (directory: Directory): number => spaceAt(pathOf(directory)).capacity;

/** The files of a store in `directory`, in ascending order of name. */
export function listFiles(directory: Directory): readonly FileName[] {
  return readdirSync(pathOf(directory))
    .filter((file) => /^[a-z0-9-][a-z0-9.-]*$/.test(file) && !file.startsWith(CLAIM_PREFIX))
    .sort((a, b) => (a < b ? -1 : 1));
}

export function sizeOf(pool: FilePool, file: FileName): number | undefined {
  try {
    return pool.size(file) ?? statSync(pool.path(file), { throwIfNoEntry: false })?.size;
  } catch (error) {
    if (isDeviceError(error)) return UNKNOWN_SIZE;
    throw error;
  }
}

export function readFrom(pool: FilePool, file: FileName, offset: number, length: number): DiskRead {
  try {
    const { fd, size } = pool.get(file, "read");
    const bytes = roomFor(Math.max(0, Math.min(length, size - offset)));
    const filled = fill(fd, offset, bytes.length, bytes);
    return { ok: true, bytes: filled < bytes.length ? bytes.slice(0, filled) : bytes };
  } catch (error) {
    return { ok: false, reason: readFailure(error) };
  }
}

export function fillFrom(
  pool: FilePool,
  file: FileName,
  offset: number,
  length: number,
  into: Uint8Array,
): DiskFill {
  try {
    const { fd, size } = pool.get(file, "read");
    const wanted = Math.max(0, Math.min(length, size - offset));
    return { ok: true, length: fill(fd, offset, wanted, into) };
  } catch (error) {
    return { ok: false, reason: readFailure(error) };
  }
}

/** The limit of one `readSync` call, which refuses 2 GiB. */
const MAX_READ = 1 << 30;

/** Reads up to `length` bytes into `into`, and returns their number. Throws as Node does. */
export function fill(fd: number, offset: number, length: number, into: Uint8Array): number {
  let at = 0;
  while (at < length) {
    const count = readSync(fd, into, at, Math.min(length - at, MAX_READ), offset + at);
    if (count === 0) break;
    at += count;
  }
  return at;
}

/** Above this size, a read buffer is not zeroed first. */
const CLEARED_BYTES = 8 * 1024;

/** Allocates an unshared read buffer. */
function roomFor(length: number): Uint8Array {
  if (length <= CLEARED_BYTES) return new Uint8Array(length);
  return new Uint8Array(Buffer.allocUnsafeSlow(length).buffer);
}

/**
 * Maps a read error to a failure of the file. Rethrows other errors, such as too many open files or
 * a missing permission, for which the engine must not replace intact data.
 */
export function readFailure(error: unknown): DiskFailure {
  const { code } = error as NodeJS.ErrnoException;
  if (code === "ENOENT") return "missing";
  if (isDeviceError(error)) return "io_error";
  throw error;
}

const EUCLEAN = 117;

/**
 * Whether the device or the file system cannot return what it has stored. ext4 and XFS report
 * corrupt metadata as `EBADMSG` or `EUCLEAN`, for which Node has no names.
 */
export function isDeviceError(error: unknown): boolean {
  const { code, errno } = error as NodeJS.ErrnoException;
  return code === "EIO" || errno === -constants.errno.EBADMSG || errno === -EUCLEAN;
}
