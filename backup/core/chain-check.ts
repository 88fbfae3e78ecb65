/**
 * Checks that a followed backup still has every file that a restore needs: those of its snapshot,
 * of its bases and of its log. It reads manifests and listings, not the data.
 */
import { openChain, type Stored } from "./chain.ts";
import { filesOf, logOf, readSegment, type Segment, segmentName } from "./log-segment.ts";
import { MANIFEST } from "./manifest.ts";
import { checkRunning } from "./phase.ts";
import { BackupError, damaged, type Directory, type Run } from "./ports.ts";

/** One check reads so many segments of earlier runs, for the names of their files. */
const SEGMENTS_PER_CHECK = 256;

export class ChainCheck {
  readonly #run: Run;
  readonly #backup: Stored;
  readonly #bases: readonly Directory[];
  /** The parts and captures that segments are known to list. */
  readonly #files: string[] = [];
  #segments = 0;
  /** The last segment whose files are not known yet; 0 for none. */
  #unread: number;

  constructor(run: Run, backup: Stored, bases: readonly Directory[], last: Segment) {
    this.#run = run;
    this.#backup = backup;
    this.#bases = bases;
    this.#unread = last.lastWithFiles;
    this.add(last);
  }

  add(segment: Segment): void {
    this.#segments = Math.max(this.#segments, segment.number);
    for (const { name } of filesOf(segment)) this.#files.push(name);
  }

  /** Fails as `damaged`, or returns the number of files. Segments may be added meanwhile. */
  async run(): Promise<number> {
    const [run, backup] = [this.#run, this.#backup];
    const chain = await openChain(backup.directory, this.#bases, run.digest);
    if (chain[0].id !== backup.id) damaged(backup.directory, MANIFEST, "belongs to another backup");
    let count = 0;
    for (const { directory, files } of chain) {
      count += await requireFiles(
        directory,
        files.map(({ name }) => name),
      );
    }
    for (let left = SEGMENTS_PER_CHECK; left > 0 && this.#unread > 0; left--) {
      checkRunning(run);
      const segment = await readSegment(backup, this.#unread, run.digest);
      this.add(segment);
      this.#unread = segment.lastWithFiles;
    }
    const segments = Array.from({ length: this.#segments }, (_, i) => segmentName(i + 1));
    return count + (await requireFiles(logOf(backup), segments.concat(this.#files)));
  }

  /** A write fails if the directory is removed while it runs. This reports the missing files. */
  async causeOf(error: Error): Promise<Error> {
    if (!(error instanceof BackupError) || error.reason !== "io") return error;
    const found: unknown = await this.run().catch((thrown: unknown) => thrown);
    return found instanceof BackupError && found.reason === "damaged" ? found : error;
  }
}

async function requireFiles(directory: Directory, names: readonly string[]): Promise<number> {
  const present = new Set(await directory.list());
  const missing = names.find((name) => !present.has(name));
  return missing === undefined ? names.length : damaged(directory, missing, "is missing");
}
