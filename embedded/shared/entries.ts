/**
 * Creates the owner's lock and socket again if a user has removed them, because no other process
 * could join without them. They protect no file, so the owner goes on even if that fails.
 */
import { readdir } from "node:fs/promises";
import {
  isLockRemoved,
  type PinnedDirectory,
  uncheckedPathOf,
} from "../../runtime/files/directory.ts";
import type { Lock } from "../../runtime/files/lock.ts";
import { every } from "../../runtime/periodic.ts";
import { STORE_DIRECTORY } from "../directory.ts";
import type { Listener } from "./listener.ts";

const CHECK_MS = 500;

/** Returns the function that stops the checks. */
export function restoreEntries(
  directory: PinnedDirectory,
  lock: Lock,
  listener: Listener,
): () => void {
  let isStopped = false;
  let isChecking = false;
  const check = async (): Promise<void> => {
    const names = await readdir(uncheckedPathOf(directory));
    // Without its store, the whole directory is being removed.
    if (isStopped || !names.includes(STORE_DIRECTORY)) return;
    const hasLock = names.includes(directory.lockEntry!);
    if (!hasLock && isLockRemoved(directory) && lock.restore() !== undefined) return;
    if (!names.includes(listener.name)) listener.listen();
  };
  const stopChecks = every(CHECK_MS, () => {
    if (isChecking) return;
    isChecking = true;
    void check()
      // The next check tries again.
      .catch(() => undefined)
      .finally(() => (isChecking = false));
  });
  return () => {
    isStopped = true;
    stopChecks();
  };
}
