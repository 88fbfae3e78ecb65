/**
 * Pins a directory, so that its node never uses another one that has taken over the path. Node has
 * no `openat`. On Linux a path through `/proc/self/fd` follows the directory wherever it is moved.
 * Elsewhere each use first checks that the path still leads to it.
 */
import {
  accessSync,
  constants,
  existsSync,
  fstatSync,
  fsyncSync,
  mkdirSync,
  openSync,
  statSync,
} from "node:fs";
import { dirname } from "node:path";
import { openDescriptor } from "../descriptor.ts";
import { directoryMode } from "../file-modes.ts";
import { inheritOwnerDown } from "../file-owner.ts";
import { HAS_STABLE_DEVICE_IDS, SYNCS_DIRECTORIES } from "../system.ts";

/** Plain data, so that it can be sent to a thread. Valid until its owner closes `fd`. */
export interface PinnedDirectory {
  /** Where it was opened. */
  readonly path: string;
  readonly fd: number;
  /** Whether the system has a path for `fd`. */
  readonly follows: boolean;
  /** If this process has locked the directory: the entry that keeps others out. */
  readonly lockEntry?: string;
}

/** A plain path stands for whatever is there at the time of each use. */
export type Directory = PinnedDirectory | string;

export function pinDirectory(directory: Directory): PinnedDirectory {
  const fd = openSync(pathOf(directory), constants.O_RDONLY | constants.O_DIRECTORY);
  return { path: nameOf(directory), fd, follows: existsSync(`/proc/self/fd/${fd}`) };
}

/** Returns the name that messages show. */
export const nameOf = (directory: Directory): string =>
  typeof directory === "string" ? directory : directory.path;

/** A path for immediate use. The error is not `ENOENT`, which would count as lost data. */
export function pathOf(directory: Directory): string {
  if (typeof directory === "string") return directory;
  if (isReachable(directory)) return uncheckedPathOf(directory);
  const error = new Error(`the directory ${directory.path} was moved or replaced while in use`);
  throw Object.assign(error, { code: "ESTALE" });
}

/** Makes no system call, so it may lead to another directory. Not for writes. */
export const uncheckedPathOf = ({ path, fd, follows }: PinnedDirectory): string =>
  follows ? `/proc/self/fd/${fd}` : path;

/** Makes one system call. An error that proves nothing, such as `EIO`, counts as no removal. */
export function isLockRemoved(directory: PinnedDirectory): boolean {
  if (directory.lockEntry === undefined) return false;
  try {
    accessSync(`${uncheckedPathOf(directory)}/${directory.lockEntry}`);
    return false;
  } catch (error) {
    return isGone(error);
  }
}

/** NFS reports a file that another machine has removed as `ESTALE`. */
export const isGone = (error: unknown): boolean =>
  ["ENOENT", "ENOTDIR", "ESTALE"].includes((error as NodeJS.ErrnoException).code ?? "");

/** The error of a write that was not made, because its process has lost the lock. */
export const lockError = (): Error =>
  Object.assign(new Error("the directory's lock was removed"), { code: "ENOLCK" });

export const isReachable = ({ path, fd, follows }: PinnedDirectory): boolean =>
  follows || leadsTo(path, fd);

export function leadsTo(path: string, fd: number): boolean {
  const pinned = fstatSync(fd, { bigint: true });
  const found = statSync(path, { bigint: true, throwIfNoEntry: false });
  return found?.ino === pinned.ino && (found.dev === pinned.dev || !HAS_STABLE_DEVICE_IDS);
}

/** Makes the directory's entries durable, if the system can. */
export function syncEntries(directory: Directory): void {
  if (!SYNCS_DIRECTORIES) return;
  using file = openDescriptor(pathOf(directory), "r");
  fsyncSync(file.fd);
}

/** Makes the directory and those above it, durably. */
export function makeDirectory(directory: string): void {
  const first = mkdirSync(directory, { recursive: true, mode: directoryMode(directory) });
  if (first === undefined) return;
  for (const path of inheritOwnerDown(first, directory)) syncEntries(dirname(path));
}
