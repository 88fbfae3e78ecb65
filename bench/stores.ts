/**
 * Nodes of several stores against nodes of one, with default settings but for raw borders. The keys
 * are split into equal regions, which PD places by itself. Both clusters run at once, and take the
 * load in turns.
 */
import { mkdirSync, mkdtempSync, rmSync } from "node:fs";
import { join, resolve } from "node:path";
import { time, whole } from "../cli/common/numbers.ts";
import { childrenOf, cpuSeconds } from "./cluster/cpu.ts";
import { bordersOf, measure, preload, type KeySpace, type Target } from "./cluster/loadgen.ts";
import { type Cluster, startCluster } from "./cluster/rutile.ts";
import { splitBatch } from "./cluster/split.ts";
import { buildGo } from "./go.ts";
import { median, printTable } from "./measure.ts";
import { type Declare, listOption } from "./options.ts";
import { awaitBalance, haltScheduling, scanKeysPerSecond } from "./cluster/store-regions.ts";

const EXPERIMENTS = ["scans", "puts"] as const;
const REGIONS = 12;
/** No encoded key lies between the load generator's keys. */
const RAW_BORDERS = "coprocessor.raw-borders = true\n";

interface Options {
  readonly parts: readonly (typeof EXPERIMENTS)[number][];
  readonly seconds: number;
  readonly warmup: number;
  readonly rounds: number;
  readonly keys: number;
  readonly callers: number;
  readonly directory: string;
}

/** Runs one window of load on a filled cluster, and returns its figures by name. */
type Measure = (cluster: Cluster, seconds: number) => Promise<Readonly<Record<string, number>>>;

export const declare: Declare = (program) =>
  program
    .command("stores")
    .description("nodes of several stores against nodes of one: scans and puts (needs go)")
    .addOption(listOption("--parts", EXPERIMENTS))
    .option("--seconds <n>", "length of a window", time(1), 3)
    .option(
      "--warmup <n>",
      "length of the first window: each process compiles its own code",
      time(1),
      15,
    )
    .option("--rounds <n>", "windows that count, after one that does not", whole(1), 3)
    .option("--keys <n>", "keys of 16 bytes, with values of 128", whole(REGIONS), 100_000)
    .option("--callers <n>", "concurrent puts", whole(1), 256)
    .option("--directory <dir>", "where servers keep their data while they run", "rutile-data")
    .action(run);

async function run(options: Options): Promise<void> {
  const loadgen = await buildGo("bench/cluster/loadgen");
  if (loadgen === undefined)
    return console.log("stores: skipped: no go to build the load generator with");
  const { parts, callers } = options;
  const scans: Measure = async (cluster, seconds) => {
    const cpu = (): number => serversOf(cluster).reduce((sum, pid) => sum + cpuSeconds(pid), 0);
    const [cpuBefore, startMs] = [cpu(), performance.now()];
    const perSecond = await scanKeysPerSecond(cluster, seconds);
    const cores = (1000 * (cpu() - cpuBefore)) / (performance.now() - startMs);
    return { "thousand keys scanned a second": perSecond / 1000, "busy cores": cores };
  };
  const puts =
    (batch: boolean): Measure =>
    async (cluster, seconds) => {
      const shape = { op: "put", batch, clients: callers, connections: 2 } as const;
      const servers = serversOf(cluster);
      const report = await measure(loadgen, targetOf(cluster), spaceOf(options), shape, seconds, {
        servers,
      });
      if (report.errors > 0) throw new Error(`${report.errors} puts failed: ${report.lastError}`);
      const name = batch ? "batched put" : "put";
      return {
        [`CPU µs per ${name}`]: (1e6 * report.cpu["servers"]!) / report.ops,
        [`thousand ${name}s a second`]: report.ops / report.seconds / 1000,
        [`ms of the slowest ${name}`]: report.maxUs / 1000,
      };
    };
  if (parts.includes("scans")) await compare(options, loadgen, 1, 2, [scans]);
  if (parts.includes("puts")) await compare(options, loadgen, 3, 4, [puts(true), puts(false)]);
}

const targetOf = ({ endpoints }: Cluster): Target => ({ system: "rutile", endpoints });
const spaceOf = ({ keys }: Options): KeySpace => ({ keys, valueBytes: 128 });

function serversOf({ pds, stores }: Cluster): readonly number[] {
  const pids = [...pds, ...stores].flatMap((node) => node.pid() ?? []);
  return [...pids, ...pids.flatMap(childrenOf)];
}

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
    const prepare = async (count: number, i: number): Promise<void> => {
      const directory = mkdtempSync(join(root, "cluster-"));
      const perNode = count === 1 ? {} : { storesPerNode: count };
      const cluster = await startCluster({
        directory,
        pds: 1,
        stores: nodes,
        storeConfig: RAW_BORDERS,
        ...perNode,
      });
      clusters[i] = cluster;
      await splitBatch(cluster, bordersOf(options.keys, REGIONS));
      await awaitBalance(cluster, REGIONS, nodes * count);
      await haltScheduling(cluster);
      await preload(loadgen, targetOf(cluster), spaceOf(options));
      await scanKeysPerSecond(cluster, 0);
    };
    for (const result of await Promise.allSettled([1, stores].map(prepare)))
      if (result.status === "rejected") throw result.reason;
    const rows: string[][] = [];
    for (const take of measures) {
      const windows = clusters.map((): Awaited<ReturnType<Measure>>[] => []);
      for (let round = 0; round <= options.rounds; round++)
        for (const [i, cluster] of clusters.entries()) {
          const figures = await take(cluster, round === 0 ? options.warmup : options.seconds);
          windows[i]!.push(figures);
          const all = Object.entries(figures).map(([name, value]) => `${value.toFixed(2)} ${name}`);
          console.log(`round ${round}, ${i === 0 ? 1 : stores} in a node: ${all.join(", ")}`);
        }
      for (const name of Object.keys(windows[0]![0]!)) {
        const [one, several] = windows.map((all) =>
          median(all.slice(1).map((figures) => figures[name]!)),
        ) as [number, number];
        rows.push([name, ...[one, several, several / one].map((value) => value.toFixed(2))]);
      }
    }
    printTable([`nodes: ${nodes}`, "1 store each", `${stores} stores each`, "ratio"], rows);
  } finally {
    await Promise.all(clusters.map((cluster) => cluster.stop()));
    rmSync(root, { recursive: true });
  }
}
