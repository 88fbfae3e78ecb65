/**
 * What idle regions cost the clients of three stores. The same rows lie in few regions and in many,
 * and a light load runs while the cluster is operated. Every read is checked.
 */
import { setTimeout as sleep } from "node:timers/promises";
import { type Command, Option } from "commander";
import { Key } from "../engine/base/bytes.ts";
import { encodeKey } from "../engine/mvcc/keys.ts";
import { time, whole } from "../cli/common/numbers.ts";
import { connectTxn } from "../client/index.ts";
import { type Cluster, startCluster } from "./cluster/rutile.ts";
import { splitBatch } from "./cluster/split.ts";
import { rangeStarts, spreadRegions, untilHibernated } from "./cluster/spread.ts";
import { printTable } from "./measure.ts";
import { againstOption, buildsOf, type Declare, listOption } from "./options.ts";
import { type Site, takeBackup } from "./size/moves.ts";
import { Meter } from "./size/usage.ts";
import {
  cellOf,
  cellsOf,
  COLUMNS,
  measurePhase,
  PD_CONFIG,
  restartStore,
  type Sample,
} from "./steady/phases.ts";
import { keyOf, load, ROWS_PER_MIB } from "./steady/rows.ts";
import { scratchDirectory } from "./txn/scratch.ts";
import { openLoop } from "./usual/open-loop.ts";

interface Options {
  readonly regions: readonly number[];
  readonly mib: number;
  readonly rate: number;
  readonly seconds: number;
  readonly phases: readonly string[];
  readonly unbalanced?: true;
  readonly against?: string;
  readonly directory: string;
}

const BATCH_ROWS = 64;
const SPLITS_AT_ONCE = 200;

const PHASES: Readonly<Record<string, (site: Site, cli: string, ms: number) => Promise<unknown>>> =
  {
    steady: (_site, _cli, ms) => sleep(ms),
    idle: (_site, _cli, ms) => sleep(ms),
    restart: restartStore,
    kill: ({ cluster }, _cli, ms) => Promise.all([cluster.stores[1]!.kill(), sleep(ms)]),
    async return({ cluster }, cli, ms) {
      await cluster.stores[1]!.kill();
      await Promise.all([cluster.stores[1]!.start(cli), sleep(ms)]);
    },
    backup: takeBackup,
  };

export const declare: Declare = (program) =>
  program
    .command("many-regions")
    .description("latency and CPU of a light load, with the same rows in few and in many regions")
    .addOption(
      new Option("--regions <list>", "the ratios are to the first of these numbers")
        .argParser((text) => text.split(",").map((one) => whole(1)(one)))
        .default([8, 8000], "8,8000"),
    )
    .option("--mib <n>", "rows of 1 KB", whole(1), 250)
    .option("--rate <n>", "operations a second", whole(1), 100)
    .option("--seconds <n>", "length of the warm-up and of each phase", time(1), 30)
    .addOption(listOption("--phases", Object.keys(PHASES)))
    .option("--unbalanced", "one store starts with all leaders, which PD moves during the phases")
    .addOption(againstOption())
    .option("--directory <dir>", "where servers keep their data while they run", "rutile-data")
    .action(run);

async function run(options: Options, command: Command): Promise<void> {
  if (Math.max(...options.regions) > options.mib * ROWS_PER_MIB)
    command.error("error: there are more regions than rows: raise --mib");
  for (const [name, cli] of buildsOf(options.against, command)) {
    let first: readonly Sample[] | undefined;
    for (const regions of options.regions) {
      const samples = await measure(cli, regions, options);
      first ??= samples;
      const rows = options.phases.map((phase, i) => [
        phase,
        ...cellsAgainst(samples[i]!, first![i]!),
      ]);
      printTable([`${name}, ${regions} regions`, ...COLUMNS, "p99 ratio", "CPU ratio"], rows);
    }
  }
}

const cellsAgainst = (sample: Sample, base: Sample): string[] => [
  ...cellsOf(sample),
  cellOf(sample.p99 / base.p99, 2),
  cellOf(sample.cores / base.cores, 2),
];

async function measure(cli: string, regions: number, options: Options): Promise<Sample[]> {
  const scratch = scratchDirectory(options.directory, "bench-many-regions-");
  const directory = scratch.path;
  const cluster = await startCluster({
    directory,
    firstCli: cli,
    pds: 1,
    stores: 3,
    storeConfig: 'memory-usage-limit = "3GiB"\n[rocksdb.defaultcf]\nwrite-buffer-size = "16MiB"\n',
    pdConfig: `${PD_CONFIG}max-merge-region-size = 0\n`,
  });
  const { client, close } = connectTxn(cluster.endpoints);
  try {
    const [meter, rows] = [new Meter(cluster, directory), options.mib * ROWS_PER_MIB];
    const site: Site = { cluster, directory, meter, rows, endedAt: () => undefined };
    const borders = rangeStarts(rows, regions).map((row) => encodeKey(Key(keyOf(row))));
    await (options.unbalanced ? splitOnOneStore : spreadRegions)(cluster, borders);
    const operations = await load(client, rows, BATCH_ROWS);
    const ms = 1000 * options.seconds;
    await openLoop(operations, options.rate, sleep(ms));
    const samples: Sample[] = [];
    for (const phase of options.phases) {
      if (phase === "idle") await sleep(ms);
      const rate = phase === "idle" ? 0 : options.rate;
      samples.push(await measurePhase(site, operations, rate, () => PHASES[phase]!(site, cli, ms)));
    }
    return samples;
  } finally {
    close();
    await Promise.all([...cluster.stores, ...cluster.pds].map((node) => node.kill()));
    scratch.remove();
  }
}

async function splitOnOneStore(cluster: Cluster, borders: readonly Key[]): Promise<void> {
  for (let done = 0; done < borders.length; done += SPLITS_AT_ONCE) {
    await untilHibernated(cluster, done - 2 * SPLITS_AT_ONCE);
    await splitBatch(cluster, borders.slice(done, done + SPLITS_AT_ONCE));
  }
}
