/**
 * Keeps a node from writing to a directory whose lock a user has removed, and which another process
 * may therefore have opened. The lock's entry is checked before each change of a file. If it is
 * gone, the node locks the directory again, provided that its log and its manifest still end where
 * it left them. Otherwise it never writes again.
 */
import { fstatSync } from "node:fs";
import { fileNumber } from "../../engine/storage/files.ts";
import type { Logger } from "../log.ts";
import { problemOf } from "../problem.ts";
import { isLockRemoved, lockError, type PinnedDirectory } from "./directory.ts";
import type { Lock } from "./lock.ts";
import type { FilePool, OpenFile } from "./pool.ts";
import { fill, listFiles } from "./reader.ts";

export const LOCK_RESTORED: string =
  "the files lock.* were removed while in use, and were created again. " +
  "To unlock a directory, stop its process";

export class LockKeeper {
  /** Why the lock is lost for good, if it is. */
  loss: string | undefined;
  readonly #pinned: PinnedDirectory;
  readonly #lock: Lock;
  readonly #pool: FilePool;
  readonly #logger: Logger | undefined;

  constructor(pinned: PinnedDirectory, lock: Lock, pool: FilePool, logger: Logger | undefined) {
    this.#pinned = pinned;
    this.#lock = lock;
    this.#pool = pool;
    this.#logger = logger;
    pool.checkLock = () => {
      if (this.check() !== undefined) throw lockError();
    };
  }

  /** Restores a removed lock if it can, and returns `loss`. */
  check(): string | undefined {
    if (this.loss !== undefined || !isLockRemoved(this.#pinned)) return this.loss;
    const obstacle = this.#restore();
    if (obstacle === undefined)
      this.#logger?.log("warn", LOCK_RESTORED, { data_dir: this.#pinned.path });
    else
      this.loss = `the files lock.* in ${this.#pinned.path} were removed while in use, and ${obstacle}`;
    return this.loss;
  }

  #restore(): string | undefined {
    const changed = "another process may have written there";
    try {
      // Also before, because a job's thread goes on writing as soon as the entry exists.
      if (!this.#isUnchanged()) return changed;
      const holder = this.#lock.restore();
      if (holder !== undefined) return `it is now locked by ${holder}`;
      return this.#isUnchanged() ? undefined : changed;
    } catch (error) {
      return `cannot be created again: ${problemOf(error)}`;
    }
  }

  /** Another writer continues the newest segment or manifest, or begins a new one. */
  #isUnchanged(): boolean {
    const files = listFiles(this.#pinned);
    const log = files.findLast((file) => fileNumber("log", file) !== undefined);
    const manifest = files.findLast((file) => fileNumber("manifest", file) !== undefined);
    const segment = log === undefined ? undefined : this.#pool.written(log);
    if (!isAsWritten(segment) || !endsWithZeros(segment)) return false;
    return manifest === undefined || isAsWritten(this.#pool.written(manifest));
  }
}

function isAsWritten(file: OpenFile | undefined): file is OpenFile {
  if (file === undefined) return false;
  const { size, nlink } = fstatSync(file.fd);
  return size === file.size && nlink > 0;
}

/** A segment is preallocated, so a batch need not change its size. */
function endsWithZeros({ fd, size, dataEnd }: OpenFile): boolean {
  const rest = new Uint8Array(Math.max(size - dataEnd, 0));
  fill(fd, dataEnd, rest.length, rest);
  return rest.every((byte) => byte === 0);
}
