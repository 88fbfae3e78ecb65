/**
 * What clients with a fixed, moderate rate see while a cluster is operated: right after a sorted
 * load, during a backup, while a store restarts, and while one is replaced.
 */
import { randomBytes, randomInt } from "node:crypto";
import { setTimeout as sleep } from "node:timers/promises";
import type { Command } from "commander";
import { whole } from "../runtime/cli/numbers.ts";
import { connectTxn, type TxnClient } from "../runtime/client/index.ts";
import { startCluster } from "./cluster/rutile.ts";
import { printTable } from "./measure.ts";
import { againstOption, buildsOf, type Declare, listOption } from "./options.ts";
import { idOf, removeStore, type Site, takeBackup } from "./size/moves.ts";
import { Meter } from "./size/usage.ts";
import { scratchDirectory } from "./txn/scratch.ts";
import { openLoop, type Operations, quantile } from "./usual/open-loop.ts";

interface Options {
  readonly mib: number;
  readonly rate: number;
  readonly phases: readonly string[];
  readonly against?: string;
  readonly directory: string;
}

const VALUE_BYTES = 1000;
const ROWS_PER_MIB = 1024;
const BATCH_ROWS = 256;
const LOADERS = 8;

const PHASES: Readonly<Record<string, (site: Site, cli: string) => Promise<unknown>>> = {
  loaded: () => sleep(50_000),
  steady: () => sleep(40_000),
  backup: takeBackup,
  async restart({ cluster, meter }, cli) {
    meter.read();
    await cluster.stores[0]!.stop();
    await Promise.all([cluster.stores[0]!.start(cli), sleep(30_000)]);
  },
  async replace(site, cli) {
    const added = site.cluster.stores[3]!;
    await added.start(cli);
    await idOf(site.cluster, added);
    await removeStore(site);
  },
};

export const declare: Declare = (program) =>
  program
    .command("steady")
    .description("latency at a fixed rate, after a load and during a backup, a restart and a move")
    .option("--mib <n>", "rows of 1 KB", whole(1), 2500)
    .option("--rate <n>", "operations a second", whole(1), 300)
    .addOption(listOption("--phases", Object.keys(PHASES)))
    .addOption(againstOption())
    .option("--directory <dir>", "where servers keep their data while they run", "rutile-data")
    .action(async (options: Options, command: Command) => {
      for (const [name, cli] of buildsOf(options.against, command)) {
        const header = [name, "seconds", "p50 ms", "p99 ms", "slowest ms", "failed", "cores"];
        printTable(header, await measure(cli, options));
      }
    });

async function measure(cli: string, options: Options): Promise<string[][]> {
  const scratch = scratchDirectory(options.directory, "bench-steady-");
  const directory = scratch.path;
  const cluster = await startCluster({
    directory,
    firstCli: cli,
    pds: 1,
    stores: 3,
    spareStores: 1,
    // The stores share the memory and the disk of one machine.
    storeConfig: 'memory-usage-limit = "1536MiB"\n',
    pdConfig: "[schedule]\nhigh-space-ratio = 0.98\nlow-space-ratio = 0.99\n",
  });
  const { client, close } = connectTxn(cluster.endpoints);
  try {
    const [meter, rows] = [new Meter(cluster, directory), options.mib * ROWS_PER_MIB];
    const site: Site = { cluster, directory, meter, rows, endedAt: () => undefined };
    const operations = await load(client, rows);
    const table: string[][] = [];
    for (const phase of options.phases) {
      const before = meter.read().cpuSeconds;
      const work = PHASES[phase]!(site, cli);
      const { get, update, errors, seconds } = await openLoop(operations, options.rate, work);
      const cores = (meter.read().cpuSeconds - before) / seconds;
      const times = [0.5, 0.99, 1].map((share) => quantile(get.concat(update), share).toFixed(0));
      table.push([phase, seconds.toFixed(0), ...times, String(errors.length), cores.toFixed(2)]);
      if (errors.length > 0) console.error(`${phase}: ${String(errors[0])}`);
    }
    return table;
  } finally {
    close();
    await cluster.stop();
    scratch.remove();
  }
}

/** Writes rows that do not compress, in key order, and returns the operations on them. */
async function load(client: TxnClient, rows: number): Promise<Operations> {
  const bytes = randomBytes(1 << 24);
  const value = (): Buffer =>
    bytes.subarray(randomInt(bytes.length - VALUE_BYTES)).subarray(0, VALUE_BYTES);
  const keyOf = (row: number): string => `user${String(row).padStart(10, "0")}`;
  let next = 0;
  const loader = async (): Promise<void> => {
    while (next < rows) {
      const keys = Array.from({ length: BATCH_ROWS }, (_, i) => keyOf(next + i));
      next += BATCH_ROWS;
      await client.transaction((t) => Promise.all(keys.map((key) => t.put(key, value()))), {
        timeoutMs: 120_000,
      });
    }
  };
  await Promise.all(Array.from({ length: LOADERS }, loader));
  return {
    get: () => client.get(keyOf(randomInt(rows))),
    update() {
      const key = keyOf(randomInt(rows));
      return client.transaction((t) => t.get(key).then(() => t.put(key, value())));
    },
  };
}
