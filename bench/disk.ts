/** One store on a disk with slow reads: 64 callers against one, and what waits beside them. */
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { whole } from "../runtime/cli/numbers.ts";
import { quiet } from "./cluster/cpu.ts";
import { measure, preload, type Report, type Target } from "./cluster/loadgen.ts";
import { startCluster } from "./cluster/rutile.ts";
import { slowReads } from "./disk/slow-read.ts";
import { buildGo } from "./go.ts";
import { median, printTable } from "./measure.ts";
import type { Declare } from "./options.ts";

interface Options {
  readonly readUs: number;
  readonly keys: number;
  readonly seconds: number;
  readonly rounds: number;
}

const VALUE_BYTES = 512;
/** The cache and the memtable are so small that nearly every get misses both. */
const CONFIG = `[storage.block-cache]\ncapacity = "4MiB"\n[rocksdb.defaultcf]\nwrite-buffer-size = "4MiB"\n`;

export const declare: Declare = (program) =>
  program
    .command("disk")
    .description("random gets on a disk with slow reads (needs Go and a C compiler)")
    .option("--read-us <n>", "added to each read", whole(0), 1000)
    .option("--keys <n>", `with values of ${VALUE_BYTES} bytes`, whole(1000), 200_000)
    .option("--seconds <n>", "of each load", whole(1), 3)
    .option("--rounds <n>", "windows that count, after one that does not", whole(1), 3)
    .action(run);

async function run({ readUs, keys, seconds, rounds }: Options): Promise<void> {
  const binary = await buildGo("bench/cluster/loadgen");
  if (binary === undefined) throw new Error("this benchmark needs Go");
  const directory = mkdtempSync(join(tmpdir(), "rutile-disk-"));
  process.on("exit", () => rmSync(directory, { recursive: true, force: true, maxRetries: 10 }));
  const cluster = await startCluster({
    directory,
    pds: 1,
    stores: 1,
    storesPerNode: 1,
    startsAlone: true,
    storeConfig: CONFIG,
    env: slowReads(directory, readUs),
  });
  const target: Target = { system: "rutile", endpoints: cluster.endpoints };
  const load = async (op: "get" | "put", clients: number, among: number): Promise<Report> => {
    const shape = { op, clients, batch: true, connections: 1 };
    const space = { keys: among, valueBytes: VALUE_BYTES };
    const report = await measure(binary, target, space, shape, seconds, {});
    if (report.errors > 0) throw new Error(`${report.errors} errors: ${report.lastError}`);
    return report;
  };
  const times = ({ p50Us, p99Us }: Report): string =>
    [p50Us, p99Us].map((us) => (us / 1000).toFixed(2)).join("; ");
  const rows: string[][] = [];
  try {
    const store = cluster.stores[0]!;
    await preload(binary, target, { keys, valueBytes: VALUE_BYTES });
    await quiet([store.pid()!], 30);
    for (const name of ["tikv-server", "tikv-server --stores 1"]) {
      if (rows.length > 0) await store.stop().then(() => store.start());
      const [ones, manys]: [number[], number[]] = [[], []];
      for (let round = 0; round <= rounds; round++) {
        const [many, one] = [await load("get", 64, keys), await load("get", 1, keys)];
        if (round === 0) continue;
        ones.push(one.ops / seconds);
        manys.push(many.ops / seconds);
      }
      const [, cached] = await Promise.all([load("get", 64, keys), load("get", 1, 1)]);
      const [, put] = await Promise.all([load("get", 64, keys), load("put", 1, 1)]);
      const [one, many] = [median(ones), median(manys)];
      const rates = [one.toFixed(0), many.toFixed(0), (many / one).toFixed(1)];
      rows.push([name, ...rates, times(cached), times(put)]);
    }
  } finally {
    await cluster.stop();
  }
  console.log(`${readUs} µs per read. Latencies are p50; p99 in ms, beside 64 callers.\n`);
  printTable(["", "gets/s, 1 caller", "64 callers", "ratio", "a cached key", "a put"], rows);
}
