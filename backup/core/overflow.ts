/**
 * Keeps the changes that the feed has no memory for, until their timestamps are resolved. They are
 * written in sorted runs into a folder of the backup, which needs room for them anyway and encrypts
 * them. No restore reads that folder, and each start of the log empties it.
 */
import type { Key } from "../../engine/base/bytes.ts";
import { hullOf, isEmptyRange, type KeyRange, within } from "../../engine/base/range.ts";
import type { Timestamp } from "../../engine/base/timestamp.ts";
import type { FeedCommit } from "../../client/core/feed/consumer.ts";
import { cutIntoFiles } from "./backup.ts";
import { readBackup, type Stored } from "./chain.ts";
import { dataFileName, type FileInfo } from "./data-file.ts";
import { type Entries, newestOf } from "./entries.ts";
import { keysOfTimes, timestampKey } from "./log-segment.ts";
import { bestEffort } from "./pd-calls.ts";
import { checkRunning } from "./phase.ts";
import type { Directory, Run } from "./ports.ts";

const FOLDER = "overflow";
/** The number of runs that are read at once, each with one file in memory. */
const MERGED_RUNS = 16;
const CHUNK_ENTRIES = 1024;

/** The entries of the runs have the same keys as those of a segment: see `timestampKey`. */
export class Overflow {
  readonly #run: Run;
  readonly #backup: Stored;
  readonly directory: Directory;
  readonly nextName: () => string;
  /** The sorted runs may overlap, and may repeat changes. */
  #runs: readonly Stored[] = [];

  /** `startedAt` keeps the names apart from those of files that could not be removed. */
  constructor(run: Run, backup: Stored, startedAt: Timestamp) {
    let files = 0;
    this.#run = run;
    this.#backup = backup;
    this.directory = backup.directory.folder(FOLDER);
    this.nextName = () => `${startedAt}-${dataFileName((files += 1))}`;
  }

  /** Also removes what an earlier run has left. */
  async clear(): Promise<void> {
    this.#runs = [];
    await this.#remove(await this.directory.list());
  }

  /** `commits` is not empty. */
  async add(commits: readonly FeedCommit[]): Promise<void> {
    const range = keysOfTimes(commits[0]!.commitTs - 1n, commits.at(-1)!.commitTs);
    this.#runs = [...this.#runs, await this.#write(entriesOf(commits), range)];
  }

  /** `commits`, and the kept changes above `from` up to `to`. Each comes once, in order. */
  async *with(commits: readonly FeedCommit[], from: Timestamp, to: Timestamp): Entries {
    const range = keysOfTimes(from, to);
    const isDue = (run: KeyRange): boolean => !isEmptyRange(within(run, range));
    for (let due = this.#runs.filter(isDue); due.length > MERGED_RUNS;) {
      await this.#merge(due.slice(0, Math.min(MERGED_RUNS, due.length - MERGED_RUNS + 1)));
      due = this.#runs.filter(isDue);
    }
    yield* newestOf([entriesOf(commits), ...this.#read(this.#runs.filter(isDue), range)]);
    await this.#drop(this.#runs.filter(({ end }) => end <= range.end));
  }

  /** The result goes last, so that runs of like size are merged. */
  async #merge(runs: readonly Stored[]): Promise<void> {
    const range = hullOf(runs);
    this.#runs = [...this.#runs, await this.#write(newestOf(this.#read(runs, range)), range)];
    await this.#drop(runs);
  }

  #read(runs: readonly Stored[], range: KeyRange): Entries[] {
    return runs.map((run) => readBackup(run, range, this.#run.digest));
  }

  async #write(entries: Entries, range: KeyRange): Promise<Stored> {
    const [run, directory] = [this.#run, this.directory];
    const files: FileInfo[] = [];
    await cutIntoFiles(entries, range, run.sizes.fileBytes, async (writer, covered) => {
      checkRunning(run);
      const { info, bytes } = writer.finish(this.nextName(), this.#backup.id, covered, run.digest);
      await directory.write(info.name, bytes);
      files.push(info);
    });
    return { ...this.#backup, ...range, directory, files };
  }

  async #drop(runs: readonly Stored[]): Promise<void> {
    const dropped = new Set(runs);
    this.#runs = this.#runs.filter((run) => !dropped.has(run));
    await this.#remove(runs.flatMap(({ files }) => files.map(({ name }) => name)));
  }

  /** A storage that forbids removals must not stop the log. */
  async #remove(names: readonly string[]): Promise<void> {
    for (const name of names) await bestEffort(() => this.directory.remove(name));
  }
}

async function* entriesOf(commits: readonly FeedCommit[]): Entries {
  for (const { commitTs, changes } of commits) {
    const prefix = timestampKey(commitTs);
    for (let at = 0; at < changes.length; at += CHUNK_ENTRIES) {
      yield changes
        .slice(at, at + CHUNK_ENTRIES)
        .map(({ key, value, expiresAtMs: expiresAt = 0 }) => ({
          key: (prefix + key) as Key,
          value,
          expiresAt,
        }));
    }
  }
}
