/**
 * Reads a backup together with its bases as data files. Only the entries of incremental backups are
 * decoded. They are merged into the files of the full backup, whose entries are copied as bytes.
 */
import { inRange, type Key, keyToBytes } from "../../engine/base/bytes.ts";
import { type KeyRange, within } from "../../engine/base/range.ts";
import { DataFileCursor } from "../../engine/storage/backup-file/reader.ts";
import { filesIn, openFile, readBackup, type Stored } from "./chain.ts";
import {
  type BuiltFile,
  builtFile,
  chunksOf,
  type Cursors,
  DataFileWriter,
  type FileInfo,
} from "./data-file.ts";
import { type Entries, type Entry, newestOf, nextChunk } from "./entries.ts";
import type { Run } from "./ports.ts";

export type ChainFile =
  /** A file of the full backup. It may have keys outside the range. */
  { readonly type: "unchanged"; readonly info: FileInfo } | BuiltFile;

export type ChainFiles = AsyncGenerator<ChainFile, void, undefined>;

type Reading = Pick<Run, "digest" | "sizes">;

/**
 * The files that hold the keys of `range` at the newest backup, in order, without the ascending
 * keys `omitted`. None is empty.
 */
export async function* chainFiles(
  run: Reading,
  chain: readonly Stored[],
  range: KeyRange,
  omitted: readonly Key[] = [],
): ChainFiles {
  const full = chain.at(-1)!;
  const changes = new Changes(run, chain.slice(0, -1), range, omitted);
  for (const info of filesIn(full, range)) {
    const own = within(info, range);
    if (!changes.isLoaded) await changes.load();
    if (changes.nextIn(own) !== undefined) yield* merge(run, chain, info, own, changes);
    else if (info.puts > 0) yield { type: "unchanged", info };
  }
}

/** Opens the files of `chainFiles`. */
export async function* chainCursors(
  run: Reading,
  chain: readonly Stored[],
  range: KeyRange,
): Cursors {
  for await (const file of chainFiles(run, chain, range))
    yield await cursorOf(run, chain, range, file, false);
}

/** Decodes the keys of `range` from files of a chain, and puts `prefix` before each. */
export async function* entriesIn(
  run: Reading,
  chain: readonly Stored[],
  range: KeyRange,
  files: ChainFiles = chainFiles(run, chain, range),
  prefix?: Key,
): Entries {
  for await (const file of files)
    yield* chunksOf(await cursorOf(run, chain, range, file, true), prefix);
}

async function cursorOf(
  { digest }: Reading,
  chain: readonly Stored[],
  range: KeyRange,
  file: ChainFile,
  keepsEntries: boolean,
): Promise<DataFileCursor> {
  if (file.type === "built") return new DataFileCursor(file.bytes, keepsEntries);
  return (await openFile(chain.at(-1)!, file.info, digest)).within(range, keepsEntries);
}

async function* merge(
  { digest, sizes }: Reading,
  chain: readonly Stored[],
  info: FileInfo,
  range: KeyRange,
  changes: Changes,
): ChainFiles {
  const base = (await openFile(chain.at(-1)!, info, digest)).within(range);
  let writer = new DataFileWriter();
  const finish = (): ChainFile => {
    const file = builtFile(writer, range);
    writer = new DataFileWriter();
    return { ...file, isMerged: chain.length > 1 };
  };
  for (let hasBase = base.next(); ; changes.skip()) {
    if (!changes.isLoaded) await changes.load();
    const change = changes.nextIn(range);
    const key = change && keyToBytes(change.key);
    for (; hasBase; hasBase = base.next()) {
      if (key !== undefined && base.compareKey(key) >= 0) break;
      const { bytes, keyStart, keyEnd, valueStart, valueEnd, expiresAt } = base;
      writer.addBytes(bytes, keyStart, keyEnd, bytes, valueStart, valueEnd, expiresAt);
      if (writer.bytes >= sizes.fileBytes) yield finish();
    }
    if (change === undefined) break;
    if (hasBase && base.compareKey(key!) === 0) hasBase = base.next();
    if (change.value !== undefined) writer.add(change);
    if (writer.bytes >= sizes.fileBytes) yield finish();
  }
  if (writer.bytes > 0) yield finish();
}

async function* deletesOf(keys: readonly Key[]): Entries {
  yield keys.map((key) => ({ key, value: undefined, expiresAt: 0 }));
}

/** The newest put or delete of each key that the incremental backups have. */
class Changes {
  readonly #entries: Entries | undefined;
  /** Undefined at the end. */
  #chunk: readonly Entry[] | undefined;
  #at = 0;

  /** Newest first. */
  constructor(
    { digest }: Reading,
    backups: readonly Stored[],
    range: KeyRange,
    omitted: readonly Key[],
  ) {
    const sources = backups.map((backup) => readBackup(backup, range, digest));
    const keys = omitted.filter((key) => inRange(key, range.start, range.end));
    if (keys.length > 0) sources.unshift(deletesOf(keys));
    if (sources.length === 0) return;
    this.#chunk = [];
    this.#entries = newestOf(sources);
  }

  /** False if `load` must precede `nextIn`. */
  get isLoaded(): boolean {
    return this.#at !== this.#chunk?.length;
  }

  async load(): Promise<void> {
    [this.#chunk, this.#at] = [await nextChunk(this.#entries!), 0];
  }

  nextIn({ start, end }: KeyRange): Entry | undefined {
    const next = this.#chunk?.[this.#at];
    return next !== undefined && inRange(next.key, start, end) ? next : undefined;
  }

  skip(): void {
    this.#at += 1;
  }
}
