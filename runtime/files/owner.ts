/** Keeps a data directory usable for its owner after a process of root has written to it. */
import { lchownSync, statSync } from "node:fs";
import { dirname } from "node:path";

/** If root has created `path`, gives it to the owner of its directory, as SQLite does. */
export function inheritOwner(path: string): void {
  try {
    if (process.geteuid?.() !== 0) return;
    const { uid, gid } = statSync(dirname(path));
    // Not through a link, which that user could have placed there.
    if (uid !== 0) lchownSync(path, uid, gid);
  } catch {
    // Some file systems and containers have no owners to set.
  }
}
