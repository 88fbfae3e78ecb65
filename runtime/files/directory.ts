/**
 * Pins a directory, so that its node never uses another one that has taken over the path. Node has
 * no `openat`. On Linux a path through `/proc/self/fd` follows the directory wherever it is moved.
 * Elsewhere each use first checks that the path still leads to it.
 */
import {
  closeSync,
  constants,
  existsSync,
  fstatSync,
  fsyncSync,
  openSync,
  statSync,
} from "node:fs";
import { HAS_STABLE_DEVICE_IDS, SYNCS_DIRECTORIES } from "../system.ts";

/** Plain data, so that it can be sent to a thread. Valid until its owner closes `fd`. */
export interface PinnedDirectory {
  /** Where it was opened. */
  readonly path: string;
  readonly fd: number;
  /** Whether the system has a path for `fd`. */
  readonly follows: boolean;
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
  if (directory.follows) return `/proc/self/fd/${directory.fd}`;
  if (isReachable(directory)) return directory.path;
  const error = new Error(`the directory ${directory.path} was moved or replaced while in use`);
  throw Object.assign(error, { code: "ESTALE" });
}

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
  const fd = openSync(pathOf(directory), "r");
  try {
    fsyncSync(fd);
  } finally {
    closeSync(fd);
  }
}
