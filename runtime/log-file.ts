/**
 * A log file that rotates by size. As in TiKV, `tikv.log` becomes
 * `tikv-2026-01-31T13-05-09.123.log` (in UTC). Only files with such a name are ever deleted.
 */
import * as fs from "node:fs";
import { dirname, join, parse } from "node:path";
import { createMode, directoryMode } from "./file-modes.ts";
import { inheritOwner, inheritOwnerDown } from "./file-owner.ts";
import { WRITE_WITHOUT_WAITING, writeSome } from "./nonblocking.ts";

export interface Rotation {
  readonly maxBytes: number;
  /** Rotated files older than this are deleted; 0 keeps all. */
  readonly maxDays: number;
  /** How many rotated files are kept; 0 keeps all. */
  readonly maxBackups: number;
}

const STAMP = /^\d{4}-\d\d-\d\dT\d\d-\d\d-\d\d\.\d{3}$/;
const DAY_MS = 86_400_000;

export class LogFile {
  readonly #path: string;
  readonly #rotation: Rotation;
  /** Undefined while the file is a FIFO that no reader has opened. */
  #fd: number | undefined;
  #bytes = 0;
  #rotatedAtMs = 0;

  /** Creates the directory. Throws if the file cannot be opened. */
  constructor(path: string, rotation: Rotation) {
    this.#path = path;
    this.#rotation = rotation;
    this.reopen();
  }

  /** Returns the number of bytes written. A pipe or a terminal may take only some, or none. */
  writeSome(bytes: Uint8Array): number {
    if (this.#fd === undefined) this.reopen();
    const written = this.#fd === undefined ? 0 : writeSome(this.#fd, bytes);
    this.#bytes += written;
    return written;
  }

  /** If the path cannot be opened, this throws and the old file stays in use. */
  reopen(): void {
    const old = this.#fd;
    this.#fd = openAppending(this.#path);
    this.#bytes = this.#fd === undefined ? 0 : fs.fstatSync(this.#fd).size;
    if (old !== undefined) fs.closeSync(old);
  }

  /** After a failure, which is thrown, the next attempt comes `maxBytes` later. */
  rotateIfFull(): void {
    if (this.#bytes < this.#rotation.maxBytes) return;
    this.#bytes = 0;
    const stats = fs.lstatSync(this.#path, { throwIfNoEntry: false });
    // Devices, pipes and links (/dev/stdout is one) must not be renamed.
    if (stats?.isFile() === false) return;
    // An external tool may have moved or truncated the file.
    if (stats !== undefined && stats.size >= this.#rotation.maxBytes) {
      const { dir, name, ext } = parse(this.#path);
      this.#rotatedAtMs = Math.max(Date.now(), this.#rotatedAtMs + 1);
      const stamp = new Date(this.#rotatedAtMs).toISOString().slice(0, -1).replaceAll(":", "-");
      fs.renameSync(this.#path, join(dir, `${name}-${stamp}${ext}`));
    }
    this.reopen();
    this.#deleteOldFiles();
  }

  close(): void {
    if (this.#fd !== undefined) fs.closeSync(this.#fd);
  }

  #deleteOldFiles(): void {
    const { maxBackups, maxDays } = this.#rotation;
    const { dir, name, ext } = parse(this.#path);
    const newestFirst = fs
      .readdirSync(dirname(this.#path))
      .filter((file) => file.startsWith(`${name}-`) && file.endsWith(ext))
      .filter((file) => STAMP.test(file.slice(name.length + 1, file.length - ext.length)))
      .sort((a, b) => (a < b ? 1 : -1));
    for (const [i, file] of newestFirst.entries()) {
      const path = join(dir, file);
      const isExpired = maxDays > 0 && Date.now() - fs.statSync(path).mtimeMs > maxDays * DAY_MS;
      if (isExpired || (maxBackups > 0 && i >= maxBackups)) fs.rmSync(path, { force: true });
    }
  }
}

/** Returns undefined for a FIFO without a reader. */
function openAppending(path: string): number | undefined {
  const directory = dirname(path);
  const made = fs.mkdirSync(directory, { recursive: true, mode: directoryMode(directory) });
  if (made !== undefined) inheritOwnerDown(made, directory);
  const isNew = !fs.existsSync(path);
  const flags = WRITE_WITHOUT_WAITING | fs.constants.O_APPEND | fs.constants.O_CREAT;
  let fd: number;
  try {
    fd = fs.openSync(path, flags, createMode(path));
  } catch (error) {
    const { code } = error as NodeJS.ErrnoException;
    if (code === "ENXIO" && fs.statSync(path).isFIFO()) return undefined;
    throw error;
  }
  if (isNew) inheritOwner(path);
  if (!fs.fstatSync(fd).isDirectory()) return fd;
  // Windows opens a directory too, and refuses only the writes.
  fs.closeSync(fd);
  throw new Error(`${path} is a directory`);
}
