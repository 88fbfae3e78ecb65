/**
 * A log file that rotates by size. As in TiKV, `tikv.log` becomes
 * `tikv-2026-01-31T13-05-09.123.log` (in UTC). Only files with such a name are ever deleted.
 */
import * as fs from "node:fs";
import { dirname, join, parse } from "node:path";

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
  #fd: number;
  #bytes: number;
  #rotatedAtMs = 0;

  /** Creates the directory. Throws if the file cannot be opened. */
  constructor(path: string, rotation: Rotation) {
    this.#path = path;
    this.#rotation = rotation;
    this.#fd = openAppending(path);
    this.#bytes = fs.fstatSync(this.#fd).size;
  }

  write(line: string): void {
    this.#bytes += fs.writeSync(this.#fd, line);
  }

  /** If the path cannot be opened, this throws and the old file stays in use. */
  reopen(): void {
    const old = this.#fd;
    this.#fd = openAppending(this.#path);
    this.#bytes = fs.fstatSync(this.#fd).size;
    fs.closeSync(old);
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
    fs.closeSync(this.#fd);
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

function openAppending(path: string): number {
  fs.mkdirSync(dirname(path), { recursive: true });
  const fd = fs.openSync(path, "a");
  if (!fs.fstatSync(fd).isDirectory()) return fd;
  // Windows opens a directory too, and refuses only the writes.
  fs.closeSync(fd);
  throw new Error(`${path} is a directory`);
}
