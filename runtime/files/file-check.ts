/**
 * Finds out whether the files of an open directory are still those that its node has written. A
 * write to a removed file succeeds, so no write reports that. An error that proves nothing, such as
 * `EIO`, counts as no change.
 */
import type { BigIntStats } from "node:fs";
import { join, resolve } from "node:path";
import { compareBytes } from "../../engine/base/bytes.ts";
import type { DiskOperation, FileName } from "../../engine/storage/disk.ts";
import { fileNumber } from "../../engine/storage/files.ts";
import { HAS_STABLE_DEVICE_IDS } from "../system.ts";
import { isGone, type PinnedDirectory, uncheckedPathOf } from "./directory.ts";
import type { LockKeeper } from "./lock-keeper.ts";
import type { FilePool } from "./pool.ts";
import { bytesAt, namesIn, type Queries, statsAt, statsOf } from "./queries.ts";

/** The files that a restart would need. */
export interface NeededFiles {
  /** The files that the node appends to. */
  readonly current: readonly FileName[];
  /** All needed files. Called only after a change of the directory. */
  readonly all: () => readonly FileName[];
}

/** The first bytes of a synced batch of the log, as they are stored. They include its checksum. */
export interface Sample {
  readonly file: FileName;
  readonly at: number;
  readonly bytes: Uint8Array;
}

const SAMPLE_BYTES = 16;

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
  readonly lock: LockKeeper;
  readonly #pinned: PinnedDirectory;
  /** The working directory may change. */
  readonly #absolute: string;
  readonly #pool: FilePool;
  /** The newest one of the last check: later writes go into a copy that has overwritten the log. */
  #checked: Sample | undefined;
  /** The directory's times at the last two listings, since two changes can have the same time. */
  #listedAt: readonly string[] = [];

  constructor(pinned: PinnedDirectory, pool: FilePool, lock: LockKeeper) {
    this.#pinned = pinned;
    this.#absolute = resolve(pinned.path);
    this.#pool = pool;
    this.lock = lock;
  }

  /**
   * Says what was removed or replaced. If nothing was, it lets `lock` notice a removed lock.
   * `isFinal` does not rely on the directory's times.
   */
  *change(
    needed: () => NeededFiles,
    isDisplaced: boolean,
    isFinal: boolean,
  ): Queries<string | undefined> {
    const { path, follows, lockEntry } = this.#pinned;
    if (!follows && isDisplaced) return `${path} was removed, moved or replaced`;
    const { newest } = this;
    const missing = yield* unlessFailing(this.#missing(needed, isFinal));
    if (missing !== undefined) return `${resolve(this.#absolute, missing)} was removed`;
    for (const file of needed().current) {
      const isReplaced = yield* unlessFailing(this.#isReplaced(file, newest));
      if (isReplaced === true) return `${resolve(this.#absolute, file)} was replaced`;
    }
    this.#checked = newest;
    if (lockEntry !== undefined && (yield* unlessFailing(this.#exists(lockEntry))) === false)
      this.lock.check();
    return undefined;
  }

  /** Whether the path at which the directory was opened leads elsewhere, or nowhere. */
  *isDisplaced(): Queries<boolean> {
    const { fd } = this.#pinned;
    const open = yield* unlessFailing(statsOf(fd));
    return open !== undefined && (yield* unlessFailing(isOther(this.#absolute, fd, open))) === true;
  }

  /** Whether that path leads to the files of a node. */
  *hasLogAtPath(): Queries<boolean> {
    const names = (yield* unlessFailing(namesIn(this.#absolute))) ?? [];
    return names.some((file) => fileNumber("log", file) !== undefined);
  }

  /** A missing file, or "." if none is left. */
  *#missing(needed: () => NeededFiles, isFinal: boolean): Queries<FileName | undefined> {
    const stats = yield* unlessGone(statsOf(this.#pinned.fd));
    const times = `${stats?.mtimeNs} ${stats?.ctimeNs}`;
    const isListed = this.#listedAt.length === 2 && this.#listedAt.every((one) => one === times);
    if (isListed && !isFinal) return undefined;
    const names = new Set(yield* unlessGone(namesIn(uncheckedPathOf(this.#pinned))));
    for (const file of needed().all()) {
      // A listing may leave out a file that is being renamed. The node may remove one meanwhile.
      if (names.has(file) || (yield* this.#exists(file)) || !needed().all().includes(file))
        continue;
      this.#listedAt = [];
      return names.size === 0 ? "." : file;
    }
    this.#listedAt = [...this.#listedAt.slice(-1), times];
    return undefined;
  }

  *#isReplaced(file: FileName, newest: Sample | undefined): Queries<boolean> {
    const open = this.#pool.written(file);
    if (open === undefined) return !(yield* this.#exists(file));
    const { fd, size, busy } = open;
    const stats = yield* statsOf(fd);
    if (yield* isOther(this.#pathTo(file), fd, stats)) return true;
    // A copy that was written over the file has kept its inode.
    if (busy === 0 && stats.size < Math.min(size, open.size)) return true;
    for (const sample of new Set([this.#checked, newest])) {
      // The descriptor of a closed file may have been reused.
      if (sample?.file !== file || this.#pool.written(file) !== open) continue;
      const bytes = yield* bytesAt(fd, sample.at, sample.bytes.length);
      if (compareBytes(bytes, sample.bytes) !== 0) return true;
    }
    return false;
  }

  *#exists(name: string): Queries<boolean> {
    return (yield* unlessGone(statsAt(this.#pathTo(name)))) !== undefined;
  }

  #pathTo(name: string): string {
    return join(uncheckedPathOf(this.#pinned), name);
  }
}

/**
 * Whether `path` does not lead to the open file. Network and overlay file systems may give one file
 * several inode numbers, so its times or its size must differ too, while no write changes them.
 */
function* isOther(path: string, fd: number, open: BigIntStats): Queries<boolean> {
  const found = yield* unlessGone(statsAt(path));
  if (found === undefined) return true;
  if (found.ino === open.ino && (found.dev === open.dev || !HAS_STABLE_DEVICE_IDS)) return false;
  return !isAlike(found, open) && isAlike(yield* statsOf(fd), open);
}

const isAlike = (a: BigIntStats, b: BigIntStats): boolean =>
  a.ctimeNs === b.ctimeNs &&
  a.birthtimeNs === b.birthtimeNs &&
  a.size === b.size &&
  a.nlink === b.nlink;

function* unlessGone<T>(queries: Queries<T>): Queries<T | undefined> {
  try {
    return yield* queries;
  } catch (error) {
    if (isGone(error)) return undefined;
    throw error;
  }
}

function* unlessFailing<T>(queries: Queries<T>): Queries<T | undefined> {
  try {
    return yield* queries;
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === undefined) throw error;
    return undefined;
  }
}
