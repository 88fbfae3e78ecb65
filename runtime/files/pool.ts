/**
 * The open files of one directory: each is opened once, for writing only if it is written to. The
 * least recently used files are closed when the pool is full or the process has no descriptor left.
 * A file is never closed during an operation.
 */
import { close, closeSync, constants, fstatSync, openSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { assert } from "../../engine/base/assert.ts";
import type { FileName } from "../../engine/storage/disk.ts";
import { withRemedy } from "./denials.ts";
import { type Directory, nameOf, pathOf } from "./directory.ts";
import { OPEN_FILES_KEEP_NAMES } from "../system.ts";

export interface OpenFile {
  readonly fd: number;
  readonly access: Access;
  size: number;
  /** No byte other than zero was written from here on since the file was opened. */
  dataEnd: number;
  /** Truncated since the last sync: the next one must write the file's metadata too. */
  cut: boolean;
  /** Operations in flight on libuv's thread pool. */
  busy: number;
  /** No longer in the pool: closed when it is not busy any more. */
  dropped: boolean;
  /** The pool's access count at its last use. */
  used: number;
}

/** The access mode. Write access includes reading. */
type Access = "read" | "write";
const FLAGS = { read: constants.O_RDONLY, write: constants.O_RDWR } as const;

/**
 * The files that a store keeps open. With fewer than it has tables, most reads would open and close
 * one. Half of the process's descriptors stay free for connections.
 */
export const MAX_OPEN: number = Math.min(Math.max(Math.floor(descriptorLimit() / 2), 256), 65_536);

function descriptorLimit(): number {
  try {
    return Number(
      /^Max open files +(\d+)/m.exec(readFileSync("/proc/self/limits", "utf8"))?.[1] ?? 0,
    );
  } catch {
    return 0;
  }
}

export class FilePool {
  /** Called before each change of a file. Throws unless the directory is still locked. */
  checkLock: (() => void) | undefined;
  readonly #directory: Directory;
  readonly #limit: number;
  readonly #files = new Map<FileName, OpenFile>();
  #questions = 0;

  /** Keeps about `limit` files open. */
  constructor(directory: Directory, limit: number) {
    this.#directory = directory;
    this.#limit = limit;
  }

  /** The open file, opened now unless it is open for this access. Throws if it cannot be. */
  get(file: FileName, access: Access): OpenFile {
    this.#questions += 1;
    const known = this.#files.get(file);
    if (known === undefined || (access === "write" && known.access === "read")) {
      return this.#opened(file, access);
    }
    known.used = this.#questions;
    return known;
  }

  /** Size of an open file; undefined where it is not open. */
  size(file: FileName): number | undefined {
    return this.#files.get(file)?.size;
  }

  /** The file, if it is open for writing. That does not count as a use. */
  written(file: FileName): OpenFile | undefined {
    const known = this.#files.get(file);
    return known?.access === "write" ? known : undefined;
  }

  /** Adds a new, empty file with the descriptor `fd`. */
  add(file: FileName, fd: number): void {
    this.#add(file, fd, "write", 0);
  }

  /** Records a rename, which replaces any file of the new name. */
  renamed(file: FileName, to: FileName): void {
    this.drop(to);
    const handle = this.#files.get(file);
    if (handle === undefined) return;
    this.#files.delete(file);
    this.#files.set(to, handle);
  }

  /** Closes the file, as soon as no operation is in flight on it. */
  drop(file: FileName): void {
    const handle = this.#files.get(file);
    if (handle === undefined) return;
    this.#files.delete(file);
    handle.dropped = true;
    if (handle.busy === 0) closeDropped(handle.fd);
  }

  dropAll(): void {
    for (const file of this.#files.keys()) this.drop(file);
  }

  /** Keeps the file open during an operation. */
  hold(file: OpenFile): void {
    file.busy += 1;
  }

  release(file: OpenFile): void {
    assert(file.busy > 0, "a released file was held");
    file.busy -= 1;
    if (file.busy === 0 && file.dropped) closeDropped(file.fd);
  }

  /** Closes all files. No operation may be in flight. */
  closeAll(): void {
    for (const { fd } of this.#files.values()) closeSync(fd);
    this.#files.clear();
  }

  /** Opens the file even if the pool has it, because the reader process would. */
  isDenied(file: FileName): boolean {
    try {
      closeSync(openSync(this.path(file), FLAGS.read));
      return false;
    } catch (error) {
      const { code } = error as NodeJS.ErrnoException;
      return code === "EACCES" || code === "EPERM";
    }
  }

  /** Opens the file for reading. True if that fails for lack of a descriptor. */
  lacksDescriptor(file: FileName): boolean {
    if (this.#files.has(file)) return false;
    try {
      this.#opened(file, "read");
      return false;
    } catch (error) {
      return isOutOfDescriptors(error);
    }
  }

  /**
   * Closes some files that were not used for long; false if there are none. Others may take their
   * descriptors, so one file stays open, whose descriptor a blocking read can use.
   */
  closeSome(): boolean {
    return this.#closeIdle(Math.ceil(this.#limit / 8), 1);
  }

  #closeIdle(most: number, kept: number): boolean {
    const idle = [...this.#files].filter(([, { busy }]) => busy === 0);
    idle.sort(([, a], [, b]) => a.used - b.used);
    const closed = idle.slice(0, Math.min(most, idle.length - kept));
    for (const [file, { fd }] of closed) {
      this.#files.delete(file);
      closeSync(fd);
    }
    return closed.length > 0;
  }

  path(file: FileName): string {
    assert(/^[a-z0-9.-]+$/.test(file) && !file.startsWith("."), "a file name is plain");
    return join(pathOf(this.#directory), file);
  }

  #opened(file: FileName, access: Access): OpenFile {
    const fd = this.#open(file, access);
    try {
      return this.#add(file, fd, access, fstatSync(fd).size);
    } catch (error) {
      closeSync(fd);
      throw error;
    }
  }

  #open(file: FileName, access: Access): number {
    try {
      return openSync(this.path(file), FLAGS[access]);
    } catch (error) {
      if (!isOutOfDescriptors(error) || !this.#closeIdle(1, 0))
        throw withRemedy(error, join(nameOf(this.#directory), file));
      return this.#open(file, access);
    }
  }

  #add(file: FileName, fd: number, access: Access, size: number): OpenFile {
    this.drop(file);
    // A killed process may have truncated the file, so the first sync includes metadata.
    const used = this.#questions;
    const handle: OpenFile = {
      fd,
      access,
      size,
      dataEnd: 0,
      cut: true,
      busy: 0,
      dropped: false,
      used,
    };
    if (this.#files.size >= this.#limit) this.closeSome();
    this.#files.set(file, handle);
    return handle;
  }
}

/** Whether the process or the system has run out of file descriptors. */
export const isOutOfDescriptors = (error: unknown): boolean =>
  ["EMFILE", "ENFILE"].includes((error as NodeJS.ErrnoException | null)?.code ?? "");

/**
 * Freeing the blocks of a large removed file is slow, so it is closed in the background, unless a
 * later rename could fail for that.
 */
function closeDropped(fd: number): void {
  if (OPEN_FILES_KEEP_NAMES) closeSync(fd);
  else close(fd, () => undefined);
}
