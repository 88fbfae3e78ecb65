/**
 * Reads the directory of a stopped node without a lock, so that it needs no permission to write and
 * changes no entry. A node may therefore start meanwhile. Its lock changes the directory before it
 * changes a file, so what was read before `change` has returned nothing is consistent.
 */
import { closeSync, fstatSync, lstatSync, readdirSync } from "node:fs";
import { join } from "node:path";
import { pathOf, type PinnedDirectory, pinDirectory } from "./directory.ts";
import { type Probes, useOf } from "./lock.ts";
import { DirectoryReader, isDeviceError } from "./reader.ts";

const CHANGED = "was opened for writing, or changed, while it was read";

/** Whether `problem` has the message of `UnusedDirectory.change`. */
export const isChange = (problem: string): boolean => problem.endsWith(CHANGED);

/** A string says why it cannot be read, such as that it is in use. */
export function openUnused(path: string, probes?: Probes): UnusedDirectory | string {
  let pinned: PinnedDirectory | undefined;
  let problem: string | undefined;
  try {
    pinned = pinDirectory(path);
    // First, so that a node that starts between the two is noticed by one of them.
    const directory = new UnusedDirectory(pinned);
    problem = useOf(path, probes);
    if (problem === undefined) return directory;
  } catch (error) {
    const { message } = error as Error;
    const cause = pinned?.follows ? message.replaceAll(pathOf(pinned), () => path) : message;
    problem = `the data directory ${path} cannot be read: ${cause}`;
  }
  if (pinned !== undefined) closeSync(pinned.fd);
  return problem;
}

export class UnusedDirectory {
  readonly pinned: PinnedDirectory;
  readonly reader: DirectoryReader;
  readonly #entries: string;
  /** The directory's time of change when its entries were last compared. */
  #comparedAt: number | undefined;
  #hasChanged = false;
  #isClosed = false;

  constructor(pinned: PinnedDirectory) {
    this.pinned = pinned;
    this.reader = new DirectoryReader(pinned);
    this.#entries = this.#describeEntries();
  }

  /**
   * An error message if the directory is no longer as it was opened. It usually costs one `fstat`.
   */
  change(): string | undefined {
    if (!this.#hasChanged && !this.#isClosed) this.#hasChanged = this.#differs();
    if (!this.#hasChanged) return undefined;
    return `the data directory ${this.pinned.path} ${CHANGED}`;
  }

  close(): void {
    if (this.#isClosed) return;
    this.#isClosed = true;
    this.reader.close();
    closeSync(this.pinned.fd);
  }

  #differs(): boolean {
    try {
      const { ctimeMs } = fstatSync(this.pinned.fd);
      if (ctimeMs === this.#comparedAt) return false;
      this.#comparedAt = ctimeMs;
      return this.#describeEntries() !== this.#entries;
    } catch {
      // The directory was removed, or is no longer readable.
      return true;
    }
  }

  /** Describes the entries, including locks but not what file browsers leave behind. */
  #describeEntries(): string {
    const path = pathOf(this.pinned);
    return readdirSync(path)
      .filter((name) => !name.startsWith("."))
      .sort((a, b) => (a < b ? -1 : 1))
      .map((name) => {
        try {
          const file = lstatSync(join(path, name), { throwIfNoEntry: false });
          return `${name} ${file?.size} ${file?.mtimeMs}`;
        } catch (error) {
          if (isDeviceError(error)) return name;
          throw error;
        }
      })
      .join("/");
  }
}
