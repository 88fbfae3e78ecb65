/**
 * Keeps a client from going on in another database at the same path, such as a new and empty one.
 */
import { closeSync, existsSync, fstatSync, realpathSync } from "node:fs";
import { join } from "node:path";
import { leadsTo, type PinnedDirectory, pinDirectory } from "../../runtime/files/directory.ts";
import { layoutProblem, MEMBER_DIRECTORY, STORE_DIRECTORY } from "../directory.ts";

const MOVED = "its directory was moved or replaced while in use";
const REMOVED = "its files were removed or replaced while in use";

export class PinnedDatabase {
  /** The database's directory, under the path that the caller gave. */
  readonly #directory: PinnedDirectory;
  readonly #withoutLinks: string;
  /** Folders within the database, whose paths are relative to `#directory`. */
  readonly #folders: PinnedDirectory[] = [];
  #exists = false;

  constructor(path: string) {
    this.#directory = pinDirectory(path);
    this.#withoutLinks = withoutLinks(this.#directory) ?? path;
  }

  /** The path that was given, or the directory's own if a link in that path is gone. */
  path(): string {
    return existsSync(this.#directory.path) ? this.#directory.path : this.#withoutLinks;
  }

  directory(): PinnedDirectory {
    return { ...this.#directory, path: this.path() };
  }

  /** To be called once the database serves. From then on it must stay at its path. */
  pinFolders(): void {
    if (this.#exists) return;
    this.#exists = true;
    for (const name of [MEMBER_DIRECTORY, STORE_DIRECTORY]) {
      try {
        this.#folders.push({ ...pinDirectory(join(this.path(), name)), path: name });
      } catch {
        // A guest needs no permission for it, and `problem` notices a missing one.
      }
    }
  }

  problem(): string | undefined {
    const directory = this.directory();
    const { path, fd } = directory;
    if (!isInPlace(directory)) return fstatSync(fd).nlink === 0 ? REMOVED : MOVED;
    if (!this.#exists) return undefined;
    if (!this.#folders.every((one) => isInPlace({ ...one, path: join(path, one.path) })))
      return REMOVED;
    // Without its logs, the next owner would create a database.
    return layoutProblem(path, false) && (layoutProblem(path, true) ?? REMOVED);
  }

  close(): void {
    for (const { fd } of [this.#directory, ...this.#folders]) closeSync(fd);
  }
}

/** A directory may have no such path, like one of another container below `/proc/PID/root`. */
function withoutLinks({ path, fd }: PinnedDirectory): string | undefined {
  try {
    const real = realpathSync.native(path);
    return leadsTo(real, fd) ? real : undefined;
  } catch {
    return undefined;
  }
}

function isInPlace({ path, fd }: PinnedDirectory): boolean {
  try {
    return leadsTo(path, fd);
  } catch {
    return false;
  }
}
