/**
 * What idle regions cost the clients of three stores. The same rows lie in few regions and in many,
 * and a light load runs while the cluster is operated. Every read is checked.
 */
import { randomBytes, randomInt } from "node:crypto";
import { setTimeout as sleep } from "node:timers/promises";
import { type Command, Option } from "commander";
import { Key } from "../engine/base/bytes.ts";
import { encodeKey } from "../engine/mvcc/keys.ts";
import { time, whole } from "../runtime/cli/numbers.ts";
import { connectTxn, type TxnClient } from "../runtime/client/index.ts";
import { type Cluster, startCluster } from "./cluster/rutile.ts";
import { splitBatch } from "./cluster/split.ts";
import { rangeStarts, spreadRegions, untilHibernated } from "./cluster/spread.ts";
import { printTable } from "./measure.ts";
import { againstOption, buildsOf, type Declare, listOption } from "./options.ts";
import { type Site, takeBackup } from "./size/moves.ts";
import { Meter, pidsOf } from "./size/usage.ts";
import { scratchDirectory } from "./txn/scratch.ts";
import { openLoop, type Operations, quantile } from "./usual/open-loop.ts";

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

type Sample = Readonly<Record<"seconds" | "p50" | "p99" | "slowest" | "failed" | "cores", number>>;

const VALUE_BYTES = 1000;
const ROWS_PER_MIB = 1024;
const BATCH_ROWS = 64;
const LOADERS = 8;
const SPLITS_AT_ONCE = 200;
/** How often the CPU time of a store is read while it stops. */
const READING_MS = 500;

const PHASES: Readonly<Record<string, (site: Site, ms: number, cli: string) => Promise<unknown>>> =
  {
    steady: (_, ms) => sleep(ms),
    idle: (_, ms) => sleep(ms),
    async restart({ cluster, meter }, ms, cli) {
      const store = cluster.stores[0]!;
      const pids = pidsOf(store);
      const timer = setInterval(() => meter.readEnding(pids), READING_MS);
      await store.stop().finally(() => clearInterval(timer));
      await Promise.all([store.start(cli), sleep(ms)]);
    },
    kill: ({ cluster }, ms) => Promise.all([cluster.stores[1]!.kill(), sleep(ms)]),
    async return({ cluster }, ms, cli) {
      await cluster.stores[1]!.kill();
      await Promise.all([cluster.stores[1]!.start(cli), sleep(ms)]);
    },
    backup: (site, _, cli) => takeBackup(site, cli),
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
  const columns = [
    "seconds",
    "p50 ms",
    "p99 ms",
    "slowest ms",
    "failed",
    "cores",
    "p99 ratio",
    "CPU ratio",
  ];
  for (const [name, cli] of buildsOf(options.against, command)) {
    let first: readonly Sample[] | undefined;
    for (const regions of options.regions) {
      const samples = await measure(cli, regions, options);
      first ??= samples;
      const rows = options.phases.map((phase, i) => [phase, ...cellsOf(samples[i]!, first![i]!)]);
      printTable([`${name}, ${regions} regions`, ...columns], rows);
    }
  }
}

const cellsOf = ({ seconds, p50, p99, slowest, failed, cores }: Sample, base: Sample): string[] =>
  [
    ...[seconds, p50, p99, slowest, failed].map((value) => value.toFixed(0)),
    ...[cores, p99 / base.p99, cores / base.cores].map((value) => value.toFixed(2)),
  ].map((cell) => (cell === "NaN" ? "" : cell));

async function measure(cli: string, regions: number, options: Options): Promise<Sample[]> {
  const scratch = scratchDirectory(options.directory, "bench-many-regions-");
  const directory = scratch.path;
  const cluster = await startCluster({
    directory,
    firstCli: cli,
    pds: 1,
    stores: 3,
    storeConfig: 'memory-usage-limit = "3GiB"\n[rocksdb.defaultcf]\nwrite-buffer-size = "16MiB"\n',
    pdConfig:
      "[schedule]\nhigh-space-ratio = 0.98\nlow-space-ratio = 0.99\nmax-merge-region-size = 0\n",
  });
  const { client, close } = connectTxn(cluster.endpoints);
  try {
    const [meter, rows] = [new Meter(cluster, directory), options.mib * ROWS_PER_MIB];
    const site: Site = { cluster, directory, meter, rows, endedAt: () => undefined };
    const borders = rangeStarts(rows, regions).map((row) => encodeKey(Key(keyOf(row))));
    await (options.unbalanced ? splitOnOneStore : spreadRegions)(cluster, borders);
    const operations = await load(client, rows);
    const ms = 1000 * options.seconds;
    await openLoop(operations, options.rate, sleep(ms));
    const samples: Sample[] = [];
    for (const phase of options.phases) {
      if (phase === "idle") await sleep(ms);
      const before = meter.read().cpuSeconds;
      const [rate, work] = [phase === "idle" ? 0 : options.rate, PHASES[phase]!(site, ms, cli)];
      const { get, update, errors, seconds } = await openLoop(operations, rate, work);
      const cores = (meter.read().cpuSeconds - before) / seconds;
      const at = (share: number): number => quantile(get.concat(update), share);
      samples.push({
        seconds,
        p50: at(0.5),
        p99: at(0.99),
        slowest: at(1),
        failed: errors.length,
        cores,
      });
      if (errors.length > 0) console.error(`${phase}: ${String(errors[0])}`);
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

const keyOf = (row: number): string => `k${String(row).padStart(10, "0")}`;

/** Writes rows that do not compress, and returns the operations on them. */
async function load(client: TxnClient, rows: number): Promise<Operations> {
  const bytes = randomBytes(1 << 24);
  const valueOf = (row: number): Buffer =>
    bytes.subarray((row * VALUE_BYTES) % (bytes.length - VALUE_BYTES)).subarray(0, VALUE_BYTES);
  const check = (row: number, found: Uint8Array | undefined): void => {
    if (found === undefined || !valueOf(row).equals(found)) throw new Error(`row ${row} is wrong`);
  };
  let next = 0;
  const loader = async (): Promise<void> => {
    while (next < rows) {
      const batch = Array.from({ length: BATCH_ROWS }, (_, i) => next + i);
      next += BATCH_ROWS;
      await client.transaction(
        (t) => Promise.all(batch.map((row) => t.put(keyOf(row), valueOf(row)))),
        {
          timeoutMs: 120_000,
        },
      );
    }
  };
  await Promise.all(Array.from({ length: LOADERS }, loader));
  return {
    async get() {
      const row = randomInt(rows);
      check(row, await client.get(keyOf(row)));
    },
    update() {
      const row = randomInt(rows);
      return client.transaction(async (t) => {
        check(row, await t.get(keyOf(row)));
        await t.put(keyOf(row), valueOf(row));
      });
    },
  };
}
