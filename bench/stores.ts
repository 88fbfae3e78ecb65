/**
 * Nodes of several stores against nodes of one, with default settings. The keys are split into
 * equal regions, which PD places by itself. Both clusters run at once, and take the load in turns.
 */
import { mkdirSync, mkdtempSync, rmSync } from "node:fs";
import { join, resolve } from "node:path";
import { Key } from "../engine/base/bytes.ts";
import { encodeKey } from "../engine/mvcc/keys.ts";
import { time, whole } from "../runtime/cli/numbers.ts";
import { childrenOf } from "./cluster/cpu.ts";
import { measure, preload, type KeySpace, type Target } from "./cluster/loadgen.ts";
import { type Cluster, startCluster } from "./cluster/rutile.ts";
import { splitBatch } from "./cluster/split.ts";
import { buildGo } from "./go.ts";
import { median, printTable } from "./measure.ts";
import { type Declare, listOption } from "./options.ts";
import { awaitBalance, scanKeysPerSecond } from "./stores/regions.ts";

const PARTS = ["scans", "puts"] as const;
const REGIONS = 12;

interface Options {
  readonly parts: readonly (typeof PARTS)[number][];
  readonly seconds: number;
  readonly rounds: number;
  readonly keys: number;
  readonly callers: number;
  readonly directory: string;
}

/** A figure that is taken from a filled cluster. */
type Measure = readonly [name: string, take: (cluster: Cluster) => Promise<number>];

export const declare: Declare = (program) =>
  program
    .command("stores")
    .description("nodes of several stores against nodes of one: scans and puts (needs go)")
    .addOption(listOption("--parts", PARTS))
    .option("--seconds <n>", "length of a window", time(1), 3)
    .option("--rounds <n>", "rounds that count, after one that does not", whole(1), 3)
    .option("--keys <n>", "keys of 16 bytes, with values of 128", whole(REGIONS), 100_000)
    .option("--callers <n>", "concurrent puts", whole(1), 256)
    .option("--directory <dir>", "where servers keep their data while they run", "rutile-data")
    .action(run);

async function run(options: Options): Promise<void> {
  const loadgen = await buildGo("bench/cluster/loadgen");
  if (loadgen === undefined)
    return console.log("stores: skipped: no go to build the load generator with");
  const { parts, seconds, callers } = options;
  const scans: Measure = [
    "keys scanned a second",
    (cluster) => scanKeysPerSecond(cluster, seconds),
  ];
  const puts = (batch: boolean): Measure => [
    `CPU µs per ${batch ? "batched " : ""}put`,
    async (cluster) => {
      const pids = [...cluster.pds, ...cluster.stores].flatMap((node) => node.pid() ?? []);
      const servers = [...pids, ...pids.flatMap(childrenOf)];
      const shape = { op: "put", batch, clients: callers, connections: 2 } as const;
      const report = await measure(loadgen, targetOf(cluster), spaceOf(options), shape, seconds, {
        servers,
      });
      if (report.errors > 0) throw new Error(`${report.errors} puts failed: ${report.lastError}`);
      return (1e6 * report.cpu["servers"]!) / report.ops;
    },
  ];
  if (parts.includes("scans")) await compare(options, loadgen, 1, 2, [scans]);
  if (parts.includes("puts")) await compare(options, loadgen, 3, 4, [puts(false), puts(true)]);
}

const targetOf = ({ endpoints }: Cluster): Target => ({ system: "rutile", endpoints });
const spaceOf = ({ keys }: Options): KeySpace => ({ keys, valueBytes: 128 });

async function compare(
  options: Options,
  loadgen: string,
  nodes: number,
  stores: number,
  measures: readonly Measure[],
): Promise<void> {
  mkdirSync(resolve(options.directory), { recursive: true });
  const root = mkdtempSync(join(resolve(options.directory), "bench-stores-"));
  const clusters: Cluster[] = [];
  try {
    for (const count of [1, stores]) {
      const directory = mkdtempSync(join(root, "cluster-"));
      const perNode = count === 1 ? {} : { storesPerNode: count };
      const cluster = await startCluster({ directory, pds: 1, stores: nodes, ...perNode });
      clusters.push(cluster);
      const borders = Array.from({ length: REGIONS - 1 }, (_, i) =>
        Math.floor(((i + 1) * options.keys) / REGIONS),
      );
      await splitBatch(
        cluster,
        borders.map((at) => encodeKey(Key(`key-${String(at).padStart(12, "0")}`))),
      );
    }
    for (const [i, cluster] of clusters.entries()) {
      await awaitBalance(cluster, REGIONS, i === 0 ? nodes : nodes * stores);
      await preload(loadgen, targetOf(cluster), spaceOf(options));
    }
    const rows: string[][] = [];
    for (const [name, take] of measures) {
      const samples: number[][] = [[], []];
      for (let round = 0; round <= options.rounds; round++)
        for (const [i, cluster] of clusters.entries()) samples[i]!.push(await take(cluster));
      const [one, several] = samples.map((values) => median(values.slice(1))) as [number, number];
      rows.push([name, one.toFixed(1), several.toFixed(1), (several / one).toFixed(2)]);
    }
    printTable([`nodes: ${nodes}`, "1 store each", `${stores} stores each`, "ratio"], rows);
  } finally {
    await Promise.all(clusters.map((cluster) => cluster.stop()));
    rmSync(root, { recursive: true });
  }
}
