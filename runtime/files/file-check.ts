/**
 * Finds out whether the files of an open directory are still those that its node has written. A
 * write to a removed file succeeds, so no write reports that. An error that proves nothing, such as
 * `EIO`, counts as no change.
 */
import { type BigIntStats, fstatSync, readdirSync, statSync } from "node:fs";
import { resolve } from "node:path";
import { compareBytes } from "../../engine/base/bytes.ts";
import type { DiskOperation, DiskReader, FileName } from "../../engine/storage/disk.ts";
import { fileNumber } from "../../engine/storage/files.ts";
import { HAS_STABLE_DEVICE_IDS } from "../system.ts";
import { type PinnedDirectory, pathOf } from "./directory.ts";
import type { FilePool } from "./pool.ts";

/** The files that a restart would need. */
export interface NeededFiles {
  /** Those that the node appends to. */
  readonly current: readonly FileName[];
  /** All of them. It is called only after a change of the directory. */
  readonly all: () => readonly FileName[];
}

/** The first bytes of a synced batch of the log, which include its checksum. */
export interface Sample {
  readonly file: FileName;
  readonly at: number;
  readonly bytes: Uint8Array;
}

const SAMPLE_BYTES = 16;
const BIG = { bigint: true } as const;

/** Copies what it needs of a write of the log. */
export function sampleOf([first]: readonly DiskOperation[]): Sample | undefined {
  if (first?.type !== "append" || first.at === undefined) return undefined;
  const bytes = new Uint8Array(first.bytes.subarray(0, SAMPLE_BYTES));
  // Preallocated zeros are overwritten later.
  return bytes.some((byte) => byte !== 0) ? { file: first.file, at: first.at, bytes } : undefined;
}

export class FileCheck {
  /** Set after each write of the log. */
  newest: Sample | undefined;
  readonly #pinned: PinnedDirectory;
  /** The working directory may change. */
  readonly #absolute: string;
  readonly #pool: FilePool;
  readonly #read: DiskReader["read"];
  /** The newest one of the last check: later writes go into a copy that has overwritten the log. */
  #checked: Sample | undefined;
  /** The directory's times at the last two listings, since two changes can have the same time. */
  #listedAt: readonly string[] = [];

  constructor(pinned: PinnedDirectory, pool: FilePool, read: DiskReader["read"]) {
    this.#pinned = pinned;
    this.#absolute = resolve(pinned.path);
    this.#pool = pool;
    this.#read = read;
  }

  /** Says what was removed or replaced. `isFinal` does not rely on the directory's times. */
  change({ current, all }: NeededFiles, isFinal: boolean): string | undefined {
    const { path, follows } = this.#pinned;
    if (!follows && this.isDisplaced()) return `${path} was removed, moved or replaced`;
    if (isFinal) this.#listedAt = [];
    const missing = unlessFailing(() => this.#missing(current, all));
    if (missing !== undefined) return `${resolve(this.#absolute, missing)} was removed`;
    const replaced = current.find((file) => unlessFailing(() => this.#isReplaced(file)));
    if (replaced !== undefined) return `${resolve(this.#absolute, replaced)} was replaced`;
    this.#checked = this.newest;
    return undefined;
  }

  /** Whether the path at which the directory was opened leads elsewhere, or nowhere. */
  isDisplaced(): boolean {
    return unlessFailing(() => isOther(this.#absolute, this.#pinned.fd)) === true;
  }

  /** Whether that path leads to the files of another node. */
  isSuperseded(): boolean {
    return this.isDisplaced() && unlessFailing(() => holdsLog(this.#absolute)) === true;
  }

  /** A missing file, or "." if none is left. */
  #missing(current: readonly FileName[], all: NeededFiles["all"]): FileName | undefined {
    const path = pathOf(this.#pinned);
    const stats = unlessGone(() => fstatSync(this.#pinned.fd, BIG));
    const times = `${stats?.mtimeNs} ${stats?.ctimeNs}`;
    const isListed = this.#listedAt.length === 2 && this.#listedAt.every((one) => one === times);
    const exists = (file: FileName): boolean =>
      unlessGone(() => statSync(this.#pool.path(file))) !== undefined;
    if (isListed && current.every(exists)) return undefined;
    const names = new Set(unlessGone(() => readdirSync(path)));
    // A listing may leave out a file that is being renamed.
    const missing = all().find((file) => !names.has(file) && !exists(file));
    this.#listedAt = missing === undefined ? [...this.#listedAt.slice(-1), times] : [];
    return missing !== undefined && names.size === 0 ? "." : missing;
  }

  #isReplaced(file: FileName): boolean {
    const open = this.#pool.written(file);
    if (open === undefined) return false;
    if (isOther(this.#pool.path(file), open.fd)) return true;
    // A copy that was written over the file has kept its inode.
    if (open.busy === 0 && fstatSync(open.fd).size < open.size) return true;
    return [...new Set([this.#checked, this.newest])].some((sample) => {
      if (sample?.file !== file) return false;
      const read = this.#read(file, sample.at, sample.bytes.length);
      return read.ok && compareBytes(read.bytes, sample.bytes) !== 0;
    });
  }
}

/**
 * Whether `path` does not lead to the open file. Network and overlay file systems may give one file
 * several inode numbers, so its times or its size must differ too, while no write changes them.
 */
function isOther(path: string, fd: number): boolean {
  const open = fstatSync(fd, BIG);
  const found = unlessGone(() => statSync(path, BIG));
  if (found === undefined) return true;
  if (found.ino === open.ino && (found.dev === open.dev || !HAS_STABLE_DEVICE_IDS)) return false;
  return !isAlike(found, open) && isAlike(fstatSync(fd, BIG), open);
}

const holdsLog = (directory: string): boolean =>
  readdirSync(directory).some((file) => fileNumber("log", file) !== undefined);

const isAlike = (a: BigIntStats, b: BigIntStats): boolean =>
  a.ctimeNs === b.ctimeNs &&
  a.birthtimeNs === b.birthtimeNs &&
  a.size === b.size &&
  a.nlink === b.nlink;

/** NFS reports a file that another machine has removed as `ESTALE`. */
function unlessGone<T>(call: () => T): T | undefined {
  try {
    return call();
  } catch (error) {
    const { code = "" } = error as NodeJS.ErrnoException;
    if (["ENOENT", "ENOTDIR", "ESTALE"].includes(code)) return undefined;
    throw error;
  }
}

function unlessFailing<T>(call: () => T): T | undefined {
  try {
    return call();
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === undefined) throw error;
    return undefined;
  }
}
