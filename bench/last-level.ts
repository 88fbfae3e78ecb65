/**
 * What the size of a store costs: random gets in a last level of real files, with and without
 * partitions and compression, and the manifest of a store of 1 TB.
 */
import { existsSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { keyFromBytes } from "../engine/base/bytes.ts";
import { createWire } from "../engine/base/wire.ts";
import { DEFAULT_LSM, tableBytesAt } from "../engine/storage/lsm/config.ts";
import {
  applyEdit,
  decodeEdit,
  editOf,
  encodeEdit,
  noFacts,
} from "../engine/storage/lsm/manifest/edit.ts";
import { findOlder } from "../engine/storage/lsm/reading/stack.ts";
import type { Version } from "../engine/storage/lsm/types.ts";
import { totalBytes, versionOf, withTables } from "../engine/storage/lsm/version.ts";
import { ioOfAllCauses } from "../engine/storage/io-counts.ts";
import { TableCache } from "../engine/storage/table/cache.ts";
import { tableFile } from "../engine/storage/table/file.ts";
import type { TableMeta, TableOptions } from "../engine/storage/table/types.ts";
import { TableWriter } from "../engine/storage/table/writer.ts";
import { whole } from "../runtime/cli/numbers.ts";
import { openDisk } from "../runtime/files/disk.ts";
import { printTable } from "./measure.ts";
import type { Declare } from "./options.ts";
import { KEY_BYTES, keyAt, Shuffle, VALUE_BYTES, valueAt } from "./storage/keys.ts";

interface Options {
  readonly size: number;
  readonly value: number;
  readonly cache: number;
  readonly keep?: string;
}

const TB = 1e12;
const MIB = 1 << 20;
/** The default on a machine with 24 GB. */
const LARGE_CACHE = 6.6 * 1024 * MIB;
/** A round of gets ends at either. */
const GETS = 100_000;
const ROUND_MS = 10_000;

export const declare: Declare = (program) =>
  program
    .command("last-level")
    .description("gets at one size and at ten times that, and the manifest of 1 TB")
    .option("--size <MB>", "the smaller size", whole(1), 1000)
    .option("--value <bytes>", `a multiple of ${VALUE_BYTES}`, whole(VALUE_BYTES), 512)
    .option("--cache <MiB>", "the block cache", whole(1), 128)
    .option("--keep <dir>", "keeps the tables there, and reuses those of an earlier run")
    .action(run);

async function run({ size, value, cache, keep }: Options): Promise<void> {
  const { table } = DEFAULT_LSM;
  const stores: [string, number, TableOptions][] = [
    ["default", size, table],
    ["default", 10 * size, table],
    ["no partitions", size, { ...table, partitionBlocks: undefined }],
    ["lz4", size, { ...table, compression: "lz4" }],
  ];
  const rows: string[][] = [];
  for (const [name, megabytes, options] of stores) {
    const directory =
      keep === undefined
        ? mkdtempSync(join(tmpdir(), "rutile-last-level-"))
        : join(keep, `${name}-${megabytes}-${value}`);
    const remove = (): void => {
      if (keep === undefined) rmSync(directory, { recursive: true, force: true });
    };
    process.on("exit", remove);
    const count = Math.floor((megabytes * 1e6) / (KEY_BYTES + value));
    const [tables, writeUs] = once(directory, () =>
      cpuOf(() => write(directory, count, value, options)),
    );
    const row = [name, String(megabytes), (totalBytes(tables) / 1e6).toFixed(0)];
    row.push((writeUs / count).toFixed(2));
    // The second cache is as small for this store as the default one is for 1 TB.
    for (const bytes of [cache * MIB, (LARGE_CACHE * megabytes * 1e6) / TB])
      row.push(await gets(directory, lastLevel(tables), count, bytes));
    rows.push(row);
    remove();
  }
  const caches = [`${cache} MiB of cache`, "cache as for 1 TB"];
  console.log(
    "Under each cache: CPU µs; of that in the kernel; disk reads; KB read, per random get.\n",
  );
  printTable(["tables", "data MB", "files MB", "CPU µs per entry written", ...caches], rows);
  manifest();
}

const lastLevel = (tables: readonly TableMeta[]): Version =>
  versionOf({ default: [[], [], [], [], [], [], tables] });

/** The result of `fill`, which is stored in the directory that it fills. */
function once<T>(directory: string, fill: () => T): T {
  const file = join(directory, "tables.json");
  mkdirSync(directory, { recursive: true });
  if (!existsSync(file)) writeFileSync(file, JSON.stringify(fill()));
  return JSON.parse(readFileSync(file, "utf8")) as T;
}

function cpuOf<T>(work: () => T): [result: T, us: number, kernelUs: number] {
  const before = process.cpuUsage();
  const result = work();
  const { user, system } = process.cpuUsage(before);
  return [result, user + system, system];
}

function write(directory: string, count: number, size: number, options: TableOptions): TableMeta[] {
  // Half of these bytes can be compressed, and no block repeats any.
  const bytes = Buffer.concat(Array.from({ length: 8192 }, (_, i) => valueAt(i)));
  const values = Math.floor(bytes.length / size);
  const tables: TableMeta[] = [];
  for (let i = 0; i < count;) {
    const writer = new TableWriter(tables.length, "default", options, {});
    for (; i < count && writer.size < DEFAULT_LSM.tableBytes; i++) {
      const at = bytes.byteOffset + (i % values) * size;
      writer.add(keyFromBytes(keyAt(i)), new Uint8Array(bytes.buffer, at, size));
    }
    const { chunks, meta } = writer.finish();
    writeFileSync(join(directory, tableFile(meta.number)), Buffer.concat(chunks));
    tables.push(meta);
  }
  return tables;
}

async function gets(
  directory: string,
  version: Version,
  count: number,
  cacheBytes: number,
): Promise<string> {
  const opened = openDisk(directory);
  if (!opened.ok) throw new Error(opened.detail);
  const tables = new TableCache(opened.disk, cacheBytes);
  const order = new Shuffle(count, 3);
  let i = 0;
  const round = (): number => {
    const [from, end] = [i, performance.now() + ROUND_MS];
    for (; i < from + GETS && (i % 256 > 0 || performance.now() < end); i++) {
      const key = keyFromBytes(keyAt(order.at(i % count)));
      if (findOlder({ layers: [], version }, tables, "default", key) === undefined)
        throw new Error("an entry is missing");
    }
    return i - from;
  };
  round();
  const { blockingReads, io } = tables.reads;
  const { readBytes } = ioOfAllCauses(io);
  const [done, us, kernelUs] = cpuOf(round);
  await opened.disk.close();
  const reads = tables.reads.blockingReads - blockingReads;
  const kilobytes = (ioOfAllCauses(io).readBytes - readBytes) / 1000;
  return [us, kernelUs, reads, kilobytes].map((sum) => (sum / done).toFixed(2)).join("; ");
}

/** The tables are only named. */
function manifest(): void {
  const size = tableBytesAt(DEFAULT_LSM, TB);
  const tables = Array.from({ length: Math.ceil(TB / size) }, (_, number): TableMeta => {
    const [smallest, largest] = [0, 1].map((i) => keyFromBytes(keyAt(2 * number + i)));
    const counts = { size, entries: size >> 9, tombstones: 0, rangeTombstones: [], crc32: 0 };
    const bounds = { smallest: smallest!, largest: largest!, largestExclusive: false };
    return { number, cf: "default", ...counts, ...bounds };
  });
  const facts = { ...noFacts(), version: lastLevel(tables), nextNumber: tables.length };
  const [bytes, writeUs] = cpuOf(() => encodeEdit(editOf(facts), createWire()));
  const [loaded, readUs] = cpuOf(() => {
    const edit = decodeEdit(bytes, createWire());
    return edit.ok ? applyEdit(noFacts(), edit.value) : edit.reason;
  });
  if (typeof loaded === "string") throw new Error(loaded);
  const table = tables[tables.length >> 1]!;
  const [, editUs] = cpuOf(() =>
    withTables(facts.version, [{ ...table, level: 6 }], [{ table, level: 6 }]),
  );
  const [rewrite, load, edit] = [writeUs, readUs, editUs].map((us) => (us / 1000).toFixed(1));
  console.log(
    `\n1 TB: ${tables.length} tables, a manifest of ${(bytes.length / 1e6).toFixed(1)} MB. ` +
      `CPU ms to rewrite it: ${rewrite}; to load it: ${load}; for one edit: ${edit}`,
  );
}
