/** What the servers cost far below saturation, beside etcd. The clusters take turns. */
import { randomInt } from "node:crypto";
import { setTimeout as sleep } from "node:timers/promises";
import type { Command } from "commander";
import { time, whole } from "../cli/common/numbers.ts";
import { threadSeconds } from "./cluster/cpu.ts";
import { etcdVersion } from "./cluster/etcd.ts";
import { median, printTable } from "./measure.ts";
import { againstOption, buildsOf, type Declare, listOption } from "./options.ts";
import { scratchDirectory } from "./txn/scratch.ts";
import { openLoop, quantile } from "./usual/open-loop.ts";
import { etcdSystem, rutileSystem, type System } from "./usual/systems.ts";

interface Options {
  readonly rates: readonly string[];
  readonly rounds: number;
  readonly seconds: number;
  readonly etcd: string;
  readonly against?: string;
  readonly directory: string;
}

/** The percentage of a core, and latencies in milliseconds. */
type Sample = Readonly<Record<"cpu" | "get" | "update" | "p99", number>>;

const ROWS = 20_000;
const LOADERS = 32;
const WARM_UP = { rate: 500, seconds: 40 };
/** Regions hibernate within this time. */
const REST_MS = 20_000;

export const declare: Declare = (program) =>
  program
    .command("usual")
    .description("CPU and latency at fixed rates of gets and updates, beside etcd")
    .addOption(listOption("--rates", ["1000", "300", "30", "0"]))
    .option("--rounds <n>", "windows at each rate", whole(1), 3)
    .option("--seconds <n>", "length of a window", time(1), 5)
    .option("--etcd <path>", "the etcd binary", "etcd")
    .addOption(againstOption())
    .option("--directory <dir>", "where servers keep their data while they run", "rutile-data")
    .action(run);

async function run(options: Options, command: Command): Promise<void> {
  const version = await etcdVersion(options.etcd);
  if (version === undefined) command.error("error: etcd was not found: give its path with --etcd");
  const directory = (): string => scratchDirectory(options.directory, "bench-usual-").path;
  const systems = new Map<string, System>();
  try {
    for (const [name, cli] of buildsOf(options.against, command))
      systems.set(name, await rutileSystem(cli, directory()));
    systems.set(`etcd ${version}`, await etcdSystem(options.etcd, directory()));
    await Promise.all([...systems.values()].map(warmUp));
    const rows: string[][] = [];
    for (const rate of options.rates) rows.push(...(await compare(systems, Number(rate), options)));
    console.log(`medians of ${options.rounds} rounds`);
    printTable(
      ["system", "ops/s", "% of a core", "get ms", "update ms", "p99 ms", "CPU / etcd's"],
      rows,
    );
  } finally {
    for (const system of systems.values()) await system.stop();
  }
}

async function warmUp(system: System): Promise<void> {
  let next = 0;
  const loader = async (): Promise<void> => {
    while (next < ROWS) await system.update(next++);
  };
  await Promise.all(Array.from({ length: LOADERS }, loader));
  await measure(system, WARM_UP.rate, WARM_UP.seconds);
}

/** A row for each system. The last one is the peer. */
async function compare(
  systems: ReadonlyMap<string, System>,
  rate: number,
  options: Options,
): Promise<string[][]> {
  if (rate === 0) await sleep(REST_MS);
  const rounds = Array.from({ length: options.rounds }, (): Sample[] => []);
  for (const round of rounds)
    for (const system of systems.values()) round.push(await measure(system, rate, options.seconds));
  return [...systems.keys()].map((name, i) => {
    const cells = (["cpu", "get", "update", "p99"] as const)
      .map((figure) => median(rounds.map((round) => round[i]![figure])))
      .map((value) => (Number.isNaN(value) ? "" : value.toFixed(1)));
    const ratio = median(rounds.map((round) => round[i]!.cpu / round.at(-1)!.cpu));
    return [name, String(rate), ...cells, ratio.toFixed(2)];
  });
}

async function measure(system: System, rate: number, length: number): Promise<Sample> {
  const used = (): number => system.pids.reduce((sum, pid) => sum + threadSeconds(pid), 0);
  const operations = {
    get: () => system.get(randomInt(ROWS)),
    update: () => system.update(randomInt(ROWS)),
  };
  const before = used();
  const { get, update, errors, seconds } = await openLoop(operations, rate, sleep(1000 * length));
  if (errors.length > 0) throw new Error(`${errors.length} calls failed`, { cause: errors[0] });
  const cpu = (100 * (used() - before)) / seconds;
  return { cpu, get: median(get), update: median(update), p99: quantile(get.concat(update), 0.99) };
}
