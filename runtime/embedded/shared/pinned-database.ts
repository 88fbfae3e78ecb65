/**
 * Keeps a client from going on in another database at the same path, such as a new and empty one.
 */
import { closeSync, fstatSync } from "node:fs";
import { join } from "node:path";
import { leadsTo, type PinnedDirectory, pinDirectory } from "../../files/directory.ts";
import { layoutProblem, MEMBER_DIRECTORY, STORE_DIRECTORY } from "../directory.ts";

const MOVED = "its directory was moved or replaced while in use";
const REMOVED = "its files were removed or replaced while in use";

export class PinnedDatabase {
  readonly directory: PinnedDirectory;
  readonly #folders: PinnedDirectory[] = [];
  #exists = false;

  constructor(path: string) {
    this.directory = pinDirectory(path);
  }

  /** To be called once the database serves. From then on it must stay at its path. */
  pinFolders(): void {
    if (this.#exists) return;
    this.#exists = true;
    for (const name of [MEMBER_DIRECTORY, STORE_DIRECTORY]) {
      try {
        this.#folders.push(pinDirectory(join(this.directory.path, name)));
      } catch {
        // A guest needs no permission for it, and `problem` notices a missing one.
      }
    }
  }

  problem(): string | undefined {
    const { path } = this.directory;
    if (!isInPlace(this.directory))
      return fstatSync(this.directory.fd).nlink === 0 ? REMOVED : MOVED;
    if (!this.#exists) return undefined;
    if (!this.#folders.every(isInPlace)) return REMOVED;
    // Without its logs, the next owner would create a database.
    return layoutProblem(path, false) && (layoutProblem(path, true) ?? REMOVED);
  }

  close(): void {
    for (const { fd } of [this.directory, ...this.#folders]) closeSync(fd);
  }
}

function isInPlace({ path, fd }: PinnedDirectory): boolean {
  try {
    return leadsTo(path, fd);
  } catch {
    return false;
  }
}
