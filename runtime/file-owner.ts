/** Keeps a directory usable for its owner and its group after another user has written to it. */
import { lchownSync } from "node:fs";
import { dirname, resolve } from "node:path";
import { accessOf, heirIn } from "./file-modes.ts";

/** Gives the new entry `path` to its heir, if it has one. */
export function inheritOwner(path: string): void {
  try {
    const heir = heirIn(accessOf(dirname(path)));
    // Not through a link, which that user could have placed there.
    if (heir !== undefined) lchownSync(path, ...heir);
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
