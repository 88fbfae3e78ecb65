/** Syncs files outside the data directories: keys, certificates and the results of commands. */
import { fsyncSync, lstatSync, realpathSync, statSync } from "node:fs";
import { dirname } from "node:path";
import { openDescriptor } from "./descriptor.ts";
import { SYNCS_DIRECTORIES } from "./system.ts";

/** The errors of a path that this process has no means to sync. They are not disk failures. */
const CANNOT_SYNC = new Set([
  // A read-only file system, or one without syncs, as for mounted secrets.
  "EROFS",
  "EINVAL",
  "ENOTSUP",
  "ENOSYS",
  // A directory that may not be listed, also by Node's permission model.
  "EACCES",
  "ERR_ACCESS_DENIED",
  // Windows syncs only what is open for writing.
  "EPERM",
  // A file without a name, behind `/dev/fd`.
  "ENOENT",
]);

/** Makes the content and the name of a file durable, which another program may have written. */
export function syncFile(path: string): void {
  sync(path);
  syncName(path);
  if (lstatSync(path).isSymbolicLink()) ifPossible(() => syncName(realpathSync(path)));
}

/** Syncs the file's directory, and those above it on its file system, which may also be new. */
export function syncName(path: string): void {
  if (!SYNCS_DIRECTORIES) return;
  sync(dirname(path));
  ifPossible(() => {
    let directory = realpathSync(dirname(path));
    const { dev } = statSync(directory);
    while (directory !== dirname(directory) && statSync(dirname(directory)).dev === dev) {
      directory = dirname(directory);
      sync(directory);
    }
  });
}

function sync(path: string): void {
  ifPossible(() => {
    using file = openDescriptor(path, "r");
    fsyncSync(file.fd);
  });
}

function ifPossible(work: () => void): void {
  try {
    work();
  } catch (error) {
    if (!CANNOT_SYNC.has((error as NodeJS.ErrnoException).code ?? "")) throw error;
  }
}
