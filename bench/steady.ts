/**
 * What clients with a fixed, moderate rate see while a cluster is operated: right after a sorted
 * load, during a backup, while a store restarts, and while one is replaced.
 */
import { setTimeout as sleep } from "node:timers/promises";
import type { Command } from "commander";
import { whole } from "../cli/common/numbers.ts";
import { connectTxn } from "../client/index.ts";
import { startCluster } from "./cluster/rutile.ts";
import { printTable } from "./measure.ts";
import { againstOption, buildsOf, type Declare, listOption } from "./options.ts";
import { idOf, removeStore, type Site, takeBackup } from "./size/moves.ts";
import { Meter } from "./size/usage.ts";
import { cellsOf, COLUMNS, measurePhase, PD_CONFIG, restartStore } from "./steady/phases.ts";
import { load, ROWS_PER_MIB } from "./steady/rows.ts";
import { scratchDirectory } from "./txn/scratch.ts";

interface Options {
  readonly mib: number;
  readonly rate: number;
  readonly phases: readonly string[];
  readonly against?: string;
  readonly directory: string;
}

const BATCH_ROWS = 256;

const PHASES: Readonly<Record<string, (site: Site, cli: string) => Promise<unknown>>> = {
  loaded: () => sleep(50_000),
  steady: () => sleep(40_000),
  backup: takeBackup,
  restart: (site, cli) => restartStore(site, cli, 30_000),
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
        printTable([name, ...COLUMNS], await measure(cli, options));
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
    // The stores share the memory of one machine.
    storeConfig: 'memory-usage-limit = "1536MiB"\n',
    pdConfig: PD_CONFIG,
  });
  const { client, close } = connectTxn(cluster.endpoints);
  try {
    const [meter, rows] = [new Meter(cluster, directory), options.mib * ROWS_PER_MIB];
    const site: Site = { cluster, directory, meter, rows, endedAt: () => undefined };
    const operations = await load(client, rows, BATCH_ROWS);
    const table: string[][] = [];
    for (const phase of options.phases) {
      const sample = await measurePhase(site, operations, options.rate, () =>
        PHASES[phase]!(site, cli),
      );
      table.push([phase, ...cellsOf(sample)]);
    }
    return table;
  } finally {
    close();
    await cluster.stop();
    scratch.remove();
  }
}
