/**
 * A file that holds disk space while there is enough, and is removed when the disk is nearly full.
 * The node then has room to log deletes, flush and compact, even if another program filled the
 * disk. Node has no fallocate, so the file is written, and is only as large as that work needs.
 */
import { randomBytes } from "node:crypto";
import { statSync, truncateSync } from "node:fs";
import { open, rm, stat, statfs, truncate } from "node:fs/promises";
import { join } from "node:path";
import { every } from "../periodic.ts";
import { isGone, pathOf, type PinnedDirectory, uncheckedPathOf } from "./directory.ts";
import { createMode } from "../file-modes.ts";
import { inheritOwner } from "../file-owner.ts";
import { spaceAt } from "./space.ts";
import { util } from "../builtins.ts";

/** TiKV's name. Names with underscores are not listed as files of a store. */
export const PLACEHOLDER_FILE = "space_placeholder_file";

const CHECK_MS = 500;
const CHUNK_BYTES = 1 << 20;
/** The file shrinks after being too large in this many checks, so flushes do not rewrite it. */
const SHRINK_CHECKS = 40;
/** What an encrypted directory keeps on a full disk, and what one call of `releaseBlocks` frees. */
export const RESTART_BYTES: number = 256 << 10;
const RELEASED_BYTES = 8 << 10;

export class Placeholder {
  readonly #directory: PinnedDirectory;
  readonly #reserveBytes: number;
  readonly #neededBytes: () => number;
  readonly #keptBytes: number;
  readonly #stopChecks: () => void;
  #resizing: Promise<void> | undefined;
  #oversizedChecks = 0;

  /**
   * Holds `neededBytes()`, at most `reserveBytes`, until less than `reserveBytes` are free. From
   * then on it holds `keptBytes`, for `releaseBlocks`.
   */
  constructor(
    directory: PinnedDirectory,
    reserveBytes: number,
    neededBytes: () => number,
    keptBytes: number,
  ) {
    this.#keptBytes = keptBytes;
    this.#directory = directory;
    this.#reserveBytes = reserveBytes;
    this.#neededBytes = neededBytes;
    this.#stopChecks = every(CHECK_MS, () => this.#check());
    this.#check();
  }

  /** The file stays: the disk may be full at the next start. */
  async close(): Promise<void> {
    this.#stopChecks();
    await this.#resizing;
  }

  /**
   * Frees room for a new log segment. It is synchronous, so that no other program takes it first.
   */
  releaseBlocks(): void {
    try {
      const path = this.#path();
      truncateSync(path, Math.max(0, statSync(path).size - RELEASED_BYTES));
    } catch {
      // Without the file, the write waits for free space.
    }
  }

  #path(): string {
    return join(pathOf(this.#directory), PLACEHOLDER_FILE);
  }

  #check(): void {
    this.#resizing ??= this.#resize()
      // The next check retries. The node's own writes report a disk that keeps failing.
      .catch(() => undefined)
      .finally(() => (this.#resizing = undefined));
  }

  async #resize(): Promise<void> {
    const directory = uncheckedPathOf(this.#directory);
    const size = await sizeOf(join(directory, PLACEHOLDER_FILE));
    const spare = spaceAt(directory, await statfs(directory)).free - this.#reserveBytes;
    const wanted = Math.min(this.#reserveBytes, this.#neededBytes());
    this.#oversizedChecks = size > wanted + CHUNK_BYTES ? this.#oversizedChecks + 1 : 0;
    if (spare < 0) {
      if (this.#keptBytes === 0) await rm(this.#path(), { force: true });
      else if (size > this.#keptBytes) await truncate(this.#path(), this.#keptBytes);
    } else if (this.#oversizedChecks >= SHRINK_CHECKS)
      await truncate(this.#path(), Math.ceil(wanted));
    // The margin keeps the file from returning as soon as its removal has made room.
    else if (size < wanted && spare > 2 * wanted + CHUNK_BYTES)
      await grow(this.#path(), wanted - size);
  }
}

async function sizeOf(path: string): Promise<number> {
  try {
    return (await stat(path)).size;
  } catch (error) {
    if (isGone(error)) return 0;
    throw error;
  }
}

async function grow(path: string, bytes: number): Promise<void> {
  // Zeros would take no space on a file system that compresses.
  const chunk = await util().promisify(randomBytes)(CHUNK_BYTES);
  await using file = await open(path, "a", createMode(path));
  inheritOwner(path);
  for (let written = 0; written < bytes; written += CHUNK_BYTES) await file.write(chunk);
}
