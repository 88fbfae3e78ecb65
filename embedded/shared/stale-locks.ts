/** The entries that a killed owner or command has left in a database's own directory. */
import { readdirSync } from "node:fs";
import { join } from "node:path";
import { pathOf } from "../../runtime/files/directory.ts";
import { removeUnlocked } from "../../runtime/files/lock-file.ts";
import { CLAIM_PREFIX, lockDirectory, probeLocks } from "../../runtime/files/lock.ts";
import { isListenerEntry } from "./handshake.ts";

/** For an open without `shared`, which does not lock there. A copy would fail at the sockets. */
export async function removeStaleLocks(directory: string): Promise<void> {
  try {
    if (!readdirSync(directory).some((name) => name.startsWith(CLAIM_PREFIX))) return;
    const locked = lockDirectory(directory, await probeLocks(directory));
    if (!locked.ok) return;
    try {
      const path = pathOf(locked.pinned);
      for (const name of readdirSync(path).filter(isListenerEntry))
        removeUnlocked(join(path, name));
    } finally {
      locked.lock.release();
    }
  } catch {
    // Such an open needs no right to write this directory, and the entries block nobody.
  }
}
