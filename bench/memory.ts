/**
 * The peak memory of one store under a limit, while it takes more data than the limit, and then
 * writes a backup and restores it. Linux only.
 */
import { join } from "node:path";
import type { Command } from "commander";
import { whole } from "../cli/common/numbers.ts";
import { loadRows, runCommand } from "./bulk/steps.ts";
import { startCluster } from "./cluster/rutile.ts";
import { printTable } from "./measure.ts";
import { againstOption, buildsOf, type Declare } from "./options.ts";
import { peakMemory } from "./storage/resources.ts";
import { scratchDirectory } from "./txn/scratch.ts";

interface Options {
  readonly limit: number;
  readonly mib: number;
  readonly value: number;
  readonly against?: string;
  readonly directory: string;
}

const STEPS = ["the load", "the backup", "the restore"];
/** There are about as many regions, so that all of a command's requests can run at once. */
const CONCURRENCY = 32;

export const declare: Declare = (program) =>
  program
    .command("memory")
    .description("peak memory of a store under a limit, in a load, a backup and a restore")
    .option("--limit <MiB>", "the store's memory-usage-limit", whole(64), 256)
    .option("--mib <n>", "keys and values", whole(CONCURRENCY), 300)
    .option("--value <bytes>", "size of each value", whole(1, 65_536), 2000)
    .addOption(againstOption())
    .option("--directory <dir>", "where servers keep their data while they run", "rutile-data")
    .action(async (options: Options, command: Command) => {
      const rows: string[][] = [];
      for (const [name, cli] of buildsOf(options.against, command))
        rows.push([name, ...(await measure(cli, options))]);
      printTable(["peak MiB, after", ...STEPS], rows);
    });

async function measure(cli: string, { limit, mib, value, directory }: Options): Promise<string[]> {
  const scratch = scratchDirectory(directory, "bench-memory-");
  const cluster = await startCluster({
    directory: scratch.path,
    firstCli: cli,
    pds: 1,
    stores: 1,
    storeConfig: `memory-usage-limit = "${limit}MiB"
backup.allowed-storage = ${JSON.stringify([scratch.path])}
coprocessor.region-split-size = "${Math.ceil(mib / CONCURRENCY)}MiB"\n`,
  });
  const peak = (): string => (peakMemory(cluster.stores[0]!.pid()!) / 2 ** 20).toFixed(0);
  const args = [join(scratch.path, "backup"), `--concurrency=${CONCURRENCY}`];
  try {
    await loadRows(cluster, { mib, value, order: "random", text: false });
    const afterLoad = peak();
    await runCommand(cli, cluster, "backup", ...args);
    const afterBackup = peak();
    await runCommand(cli, cluster, "restore", ...args, "--add-prefix=copy/");
    return [afterLoad, afterBackup, peak()];
  } finally {
    await cluster.stop();
    scratch.remove();
  }
}
