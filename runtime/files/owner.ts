/** Keeps a data directory usable for its owner after a process of root has written to it. */
import { accessSync, constants, lchownSync, readdirSync, statSync } from "node:fs";
import { dirname, join } from "node:path";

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

/** Names a file in `directory` that this process may not write, if there is one. */
export function permissionProblem(directory: string): string | undefined {
  try {
    accessSync(directory, constants.W_OK);
    for (const name of readdirSync(directory))
      if (!name.startsWith("lock.")) accessSync(join(directory, name), constants.W_OK);
    return undefined;
  } catch (error) {
    const { code, path = directory } = error as NodeJS.ErrnoException;
    return code === "EACCES" ? `permission denied for ${path}: check its owner` : undefined;
  }
}
