/**
 * The part of the directory lock that the kernel holds on macOS and Windows: a file that is opened
 * with an exclusive lock. The lock ends exactly when the file is closed, as at the end of its
 * thread.
 */
import { closeSync, constants, openSync, unlinkSync } from "node:fs";
import { OPEN_LOCKS } from "../system.ts";

const { O_CREAT, O_EXCL, O_RDONLY, O_WRONLY } = constants;

/** Returns the new file's descriptor. If it cannot be locked, no file stays. */
export function createLocked(path: string): number | undefined {
  if (OPEN_LOCKS === undefined) return undefined;
  const fd = tryOpen(path, O_WRONLY | O_CREAT | O_EXCL | OPEN_LOCKS.exclusive);
  if (typeof fd === "number") {
    if (isLocked(path) === true) return fd;
    closeSync(fd);
  }
  removeUnlocked(path);
  return undefined;
}

/**
 * Undefined if that is unknown. Two processes that ask at once do not take each other for holders.
 */
export function isLocked(path: string): boolean | undefined {
  if (OPEN_LOCKS === undefined) return undefined;
  const { shared, exclusive, conflict } = OPEN_LOCKS;
  const first = tryOpen(path, O_RDONLY | shared);
  if (first === conflict) return true;
  if (typeof first === "string") return first === "ENOENT" ? false : undefined;
  // This must conflict with the first, unless the file system or the runtime ignores the flags.
  const second = tryOpen(path, O_RDONLY | exclusive);
  if (typeof second === "number") closeSync(second);
  closeSync(first);
  return second === conflict || second === "ENOENT" ? false : undefined;
}

export function removeUnlocked(path: string): void {
  try {
    unlinkSync(path);
  } catch {
    // Another process is removing it. If it stays, it blocks nobody.
  }
}

/** Returns a descriptor, or the error's code. */
function tryOpen(path: string, flags: number): number | string {
  try {
    return openSync(path, flags, 0o644);
  } catch (error) {
    return (error as NodeJS.ErrnoException).code ?? "";
  }
}
