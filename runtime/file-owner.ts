/** Keeps a directory usable for its owner and its group after another user has written to it. */
import { lchownSync, statSync } from "node:fs";
import { dirname, resolve } from "node:path";
import { needsGroupOf } from "./file-modes.ts";

/**
 * If root has created `path`, gives it to the owner of its directory, as SQLite does. In a shared
 * directory, gives it to the group.
 */
export function inheritOwner(path: string): void {
  try {
    const directory = statSync(dirname(path));
    const { uid, gid } = directory;
    // Not through a link, which that user could have placed there.
    if (process.geteuid?.() === 0 && uid !== 0) lchownSync(path, uid, gid);
    else if (needsGroupOf(directory)) lchownSync(path, -1, gid);
  } catch {
    // Some file systems and containers have no owners to set.
  }
}

/** The same for the new directories from `first` down to `last`, which it returns. */
export function inheritOwnerDown(first: string, last: string): readonly string[] {
  const made = [resolve(last)];
  while (made[0]!.length > resolve(first).length) made.unshift(dirname(made[0]!));
  for (const path of made) inheritOwner(path);
  return made;
}
