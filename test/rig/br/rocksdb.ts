/** RocksDB's own tools, from Debian's `rocksdb-tools`, as an independent reader and writer. */
import { spawnSync } from "node:child_process";
import { mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import * as assert from "uvu/assert";
import { hex, type Key } from "../../../engine/base/bytes.ts";
import { sourceOf, SstReader } from "../../../backup/core/br/sst/reader.ts";
import { SstWriter } from "../../../backup/core/br/sst/writer.ts";
import { EntryBytes } from "../../../engine/storage/table/entry-bytes.ts";
import { CODECS } from "../../../server/br/algorithms.ts";
import { afterRun, skip } from "../../harness.ts";

export interface SstEntry {
  readonly key: Key;
  readonly value: Uint8Array;
}

export function temporaryDirectory(): string {
  const directory = mkdtempSync(join(tmpdir(), "rutile-br-"));
  afterRun(() => rmSync(directory, { recursive: true, force: true }));
  return directory;
}

export function rocksdb(tool: "ldb" | "sst_dump", args: readonly string[], input = ""): string {
  const run = spawnSync(tool, args, { input, encoding: "utf8", maxBuffer: 1 << 30 });
  if (run.error?.message.includes("ENOENT") === true) skip(`${tool} is not installed`);
  assert.is(run.status, 0, `${tool}: ${run.stdout}${run.stderr}`);
  return run.stdout + run.stderr;
}

export const opened = (bytes: Uint8Array): Promise<SstReader> =>
  SstReader.open("a.sst", sourceOf(bytes), CODECS);

export async function entriesIn(file: Uint8Array | SstReader, start?: Key): Promise<SstEntry[]> {
  const entries: SstEntry[] = [];
  const cursor = (file instanceof SstReader ? file : await opened(file)).cursor(start);
  while (cursor.next() || (await cursor.nextBlock()))
    entries.push({ key: cursor.entry.key, value: cursor.entry.entry as Uint8Array });
  return entries;
}

/** A file of Rutile's writer. */
export function written(entries: readonly SstEntry[], blockBytes?: number): Uint8Array {
  const writer = new SstWriter(CODECS, blockBytes);
  for (const { key, value } of entries) writer.add(new EntryBytes().set(key, value));
  return writer.finish();
}

/** Formats entries as `ldb` prints and reads them. */
export const dumpOf = (entries: Iterable<SstEntry>): string =>
  Array.from(entries, ({ key, value }) => {
    return `0x${hex(key).toUpperCase()} ==> 0x${hex(value).toUpperCase()}\n`;
  }).join("");

/** The options with which TiKV writes a backup, under the names of RocksDB's options file. */
const TIKV_OPTIONS = { checksum: "kCRC32c", format_version: "2", compression: "kZSTD" };

/** Writes files with RocksDB's `SstFileWriter`. */
export class RocksdbWriter {
  readonly #directory = temporaryDirectory();
  readonly #database = `--db=${join(this.#directory, "db")}`;
  readonly #defaults: string;

  constructor() {
    rocksdb("ldb", [this.#database, "--create_if_missing", "--bloom_bits=10", "put", "a", "b"]);
    this.#defaults = readFileSync(this.#optionsFile(), "utf8");
  }

  write(entries: Iterable<SstEntry>, options: Readonly<Record<string, string>> = {}): Uint8Array {
    const text = Object.entries({ ...TIKV_OPTIONS, ...options }).reduce(
      (before, [name, value]) => before.replace(new RegExp(`^( +${name})=.*`, "m"), `$1=${value}`),
      this.#defaults,
    );
    writeFileSync(this.#optionsFile(), text);
    const path = join(this.#directory, "out.sst");
    const args = [this.#database, "--try_load_options", "--hex", "write_extern_sst", path];
    rocksdb("ldb", args, dumpOf(entries));
    return readFileSync(path);
  }

  #optionsFile(): string {
    const names = readdirSync(join(this.#directory, "db")).filter((name) =>
      name.startsWith("OPTIONS"),
    );
    return join(this.#directory, "db", names.sort((a, b) => (a < b ? -1 : 1)).at(-1)!);
  }
}
