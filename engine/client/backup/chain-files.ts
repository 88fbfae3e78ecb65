/**
 * Reads a backup together with its bases as data files. Only the entries of incremental backups are
 * decoded. They are merged into the files of the full backup, whose entries are copied as bytes.
 */
import { inRange, keyToBytes } from "../../base/bytes.ts";
import { type KeyRange, within } from "../../base/range.ts";
import { type Chain, filesIn, openFile, readBackup, type Stored } from "./chain.ts";
import { DataFileWriter, type FileInfo } from "./data-file.ts";
import { type Entries, type Entry, join, nextChunk } from "./entries.ts";
import type { Run } from "./ports.ts";

export type ChainFile =
  /** A file of the full backup. It may have keys outside the range. */
  | { readonly type: "unchanged"; readonly info: FileInfo }
  /** It has puts only, and no digest. */
  | { readonly type: "merged"; readonly bytes: Uint8Array; readonly dataBytes: number };

/** The files that hold the keys of `range` at the newest backup, in order. None is empty. */
export async function* chainFiles(
  run: Run,
  chain: Chain,
  range: KeyRange,
): AsyncGenerator<ChainFile, void, undefined> {
  const full = chain.at(-1)!;
  const changes = new Changes(run, chain.slice(0, -1), range);
  for (const info of filesIn(full, range)) {
    const own = within(info, range);
    if (!changes.isLoaded) await changes.load();
    if (changes.nextIn(own) !== undefined) yield* merge(run, full, info, own, changes);
    else if (info.puts > 0) yield { type: "unchanged", info };
  }
}

async function* merge(
  { digest, sizes }: Run,
  full: Stored,
  info: FileInfo,
  range: KeyRange,
  changes: Changes,
): AsyncGenerator<ChainFile, void, undefined> {
  const base = (await openFile(full, info, digest)).within(range);
  let writer = new DataFileWriter();
  const finish = (): ChainFile => {
    const { bytes } = writer.finishWithoutDigest(full.id, range);
    const dataBytes = writer.bytes;
    writer = new DataFileWriter();
    return { type: "merged", bytes, dataBytes };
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

/** The newest put or delete of each key that the incremental backups have. */
class Changes {
  readonly #entries: Entries | undefined;
  /** Undefined at the end. */
  #chunk: readonly Entry[] | undefined;
  #at = 0;

  /** Newest first. */
  constructor({ digest }: Run, backups: readonly Stored[], range: KeyRange) {
    if (backups.length === 0) return;
    this.#chunk = [];
    this.#entries = backups
      .map((backup) => readBackup(backup, range, digest))
      .reduce((newer, older) => join(newer, older, (a, b) => a ?? b));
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
