/**
 * Whether the cost of a gigabyte grows with the size of a store. One backup is restored into one
 * store again and again, under other prefixes. The store is then removed, and its data moves to
 * another. Settings are the defaults, except that there is one replica and PD moves at any rate.
 */
import { mkdirSync, mkdtempSync, rmSync } from "node:fs";
import { totalmem } from "node:os";
import { join, resolve } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { whole } from "../cli/common/numbers.ts";
import { type Data, loadRows, rest, rowsOf, runCommand, usedBy } from "./bulk/steps.ts";
import { type Cluster, startCluster } from "./cluster/rutile.ts";
import { printTable } from "./measure.ts";
import type { Declare } from "./options.ts";
import { CURRENT_CLI } from "./released.ts";
import { pidsOf } from "./size/usage.ts";
import { peakMemory } from "./storage/resources.ts";
import { regionsOf, storesOf } from "./cluster/store-regions.ts";

interface Options {
  readonly gb: number;
  readonly value: number;
  readonly directory: string;
}

/** Each step is reported in so many intervals. */
const INTERVALS = 5;
const PD_CONFIG = `[replication]
max-replicas = 1
[schedule]
high-space-ratio = 0.998
low-space-ratio = 0.999
default-add-peer-limit = 10000
default-remove-peer-limit = 10000
replica-schedule-limit = 4
`;

export const declare: Declare = (program) =>
  program
    .command("large-store")
    .description("CPU for each gigabyte while one store is filled by restores, and moved")
    .option("--gb <n>", "keys and values", whole(INTERVALS), 25)
    .option("--value <bytes>", "size of each value", whole(1, 65_536), 1000)
    .option("--directory <dir>", "where servers keep their data while they run", "rutile-data")
    .action(run);

/** A row for each interval of a step. */
class Costs {
  readonly rows: string[][] = [];
  readonly #cluster: Cluster;
  readonly #totalGb: number;
  #last = { cpu: 0, ms: 0, gb: 0 };

  constructor(cluster: Cluster, totalGb: number) {
    this.#cluster = cluster;
    this.#totalGb = totalGb;
  }

  begin(gb: number = 0): void {
    const cpu = usedBy(this.#cluster).reduce((a, b) => a + b);
    this.#last = { cpu, ms: performance.now(), gb };
  }

  /** `step` has handled `gb` so far. */
  note(step: string, gb: number): void {
    const [before, interval] = [this.#last, this.#totalGb / INTERVALS];
    const intervalOf = (done: number): number => Math.floor(done / interval + 1e-6);
    if (intervalOf(gb) === intervalOf(before.gb)) return;
    this.begin(gb);
    const { cpu, ms } = this.#last;
    const perGb = [cpu - before.cpu, (ms - before.ms) / 1000].map((all) => all / (gb - before.gb));
    this.rows.push([step, ...[gb, ...perGb].map((figure) => figure.toFixed(1))]);
    console.error(this.rows.at(-1)!.join(" "));
  }
}

async function run({ gb, value, directory }: Options): Promise<void> {
  mkdirSync(directory, { recursive: true });
  const root = mkdtempSync(resolve(directory, "large-store-"));
  process.on("exit", () => rmSync(root, { recursive: true, force: true, maxRetries: 10 }));
  const limitMib = Math.floor(totalmem() / 8 / 2 ** 20);
  const cluster = await startCluster({
    directory: root,
    pds: 1,
    stores: 1,
    spareStores: 1,
    storeConfig: `memory-usage-limit = "${limitMib}MiB"\n`,
    pdConfig: PD_CONFIG,
  });
  try {
    const shape = { mib: 1e9 / 2 ** 20, value, order: "sorted", text: false } as const;
    const costs = new Costs(cluster, gb);
    await fill(cluster, join(root, "backup"), shape, gb, costs);
    await move(cluster, gb, costs);
    printTable(["step", "up to GB", "CPU-seconds per GB", "seconds per GB"], costs.rows);
    const peak = Math.max(...cluster.stores.flatMap(pidsOf).map((pid) => peakMemory(pid)));
    console.log(`peak memory of a store: ${Math.round(peak / 2 ** 20)} of ${limitMib} MiB`);
    const last = ["--prefix", prefixOf(gb - 1), "--json"];
    const copy = await runCommand(CURRENT_CLI, cluster, "backup", join(root, "copy"), ...last);
    const { keys } = JSON.parse(copy) as { keys: number };
    if (keys !== rowsOf(shape))
      throw new Error(`the last interval has ${keys} of ${rowsOf(shape)} keys`);
  } finally {
    await Promise.all([...cluster.stores, ...cluster.pds].map((node) => node.kill()));
  }
}

const prefixOf = (number: number): string => `${String(number).padStart(5, "0")}/`;

/** The first gigabyte is loaded, and the others are its backup. */
async function fill(
  cluster: Cluster,
  backup: string,
  shape: Data,
  gb: number,
  costs: Costs,
): Promise<void> {
  await loadRows(cluster, shape);
  await runCommand(CURRENT_CLI, cluster, "backup", backup);
  await rest(cluster);
  costs.begin(1);
  for (let done = 1; done < gb; done++) {
    await runCommand(CURRENT_CLI, cluster, "restore", backup, "--add-prefix", prefixOf(done));
    costs.note("restore", done + 1);
  }
  await rest(cluster);
}

async function move(cluster: Cluster, gb: number, costs: Costs): Promise<void> {
  const { id } = (await storesOf(cluster))[0]!.store;
  await cluster.stores[1]!.start();
  while ((await storesOf(cluster)).length < 2) await sleep(100);
  costs.begin();
  await cluster.pds[0]!.api(`store/${id}`, "DELETE");
  for (let moved = 0; moved < 1;) {
    await sleep(1000);
    const regions = await regionsOf(cluster);
    const left = regions.filter(({ peers }) => peers.some((peer) => peer.store_id === id));
    const sizeOf = (some: typeof regions): number =>
      some.reduce((sum, region) => sum + region.approximate_size, 0);
    moved = 1 - sizeOf(left) / sizeOf(regions);
    costs.note("move", moved * gb);
  }
}
