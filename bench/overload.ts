/** What a cluster completes above its capacity, and what a batch job does to small calls. */
import { accessSync, constants, writeFileSync } from "node:fs";
import { dirname } from "node:path";
import { fileURLToPath } from "node:url";
import { type Command, Option } from "commander";
import { refuse, time, whole } from "../cli/common/numbers.ts";
import { etcdVersion } from "./cluster/etcd.ts";
import { buildGo } from "./go.ts";
import { printTable } from "./measure.ts";
import { type Declare, listOption } from "./options.ts";
import { BATCH_COLUMNS, type BatchOptions, JOBS, measureBatchJobs } from "./overload/batch-jobs.ts";
import { allowedCores } from "./overload/cores.ts";
import { NODE_GENERATOR, withGenerator } from "./overload/generator.ts";
import { type Load, SPIKE_LOADS } from "./overload/protocol.ts";
import { plotOf, printSeries, type Series } from "./overload/report.ts";
import { measureSpikes, SETTLING_SECONDS, type SpikeOptions } from "./overload/spikes.ts";
import { type Product, withSystem } from "./overload/systems.ts";
import { installPython } from "./python.ts";
import { CURRENT_CLI, LAST_RELEASE, releasedCli } from "./released.ts";

interface Options extends SpikeOptions, BatchOptions {
  readonly only: readonly string[];
  readonly systems: readonly string[];
  readonly clients: readonly string[];
  readonly loads: readonly Load[];
  readonly rows: number;
  readonly assumeDeadline?: boolean;
  readonly plot?: string;
  readonly etcd: string;
  readonly directory: string;
}

const SYSTEMS = ["current", LAST_RELEASE, "etcd"];
const MAX_FACTOR = 100;
const PYTHON_GENERATOR = new URL("../../bench/overload/python/main.py", import.meta.url);

interface Generator {
  readonly name: string;
  readonly program: readonly string[];
  readonly expires?: boolean;
  readonly isRaw?: boolean;
}

export const declare: Declare = (program) =>
  program
    .command("overload")
    .description(
      `load above the capacity, and calls beside a batch job, with ${LAST_RELEASE} and etcd`,
    )
    .addOption(listOption("--only", ["spikes", "batch"]))
    .addOption(listOption("--systems", SYSTEMS).default(["current", LAST_RELEASE, "etcd"]))
    .addOption(
      listOption("--clients", ["node", "go", "go-timeout", "python"]).default(["node", "go"]),
    )
    .addOption(listOption("--loads", SPIKE_LOADS).default(["transfers", "scans"]))
    .addOption(
      new Option("--factors <list>", "offered loads, as multiples of the capacity")
        .argParser(factorsOf)
        .default([0.5, 1, 2, 5]),
    )
    .addOption(listOption("--jobs", Object.keys(JOBS)))
    .option("--seconds <n>", "length of a window", whole(SETTLING_SECONDS + 1, 300), 20)
    .option("--warm-up <n>", "seconds of each load before its first window", time(1), 25)
    .option("--recovery <n>", "seconds measured after a spike, or 0", whole(0, 300), 10)
    .option("--recovery-after <n>", "seconds between a spike and those", whole(0, 300), 5)
    .option("--deadline <ms>", "of each call in a spike", whole(50, 60_000), 1000)
    .option("--assume-deadline", "gives it to this build as server.assumed-deadline")
    .option("--busy-loops <n>", "processes that share the stores' core", whole(0, 100), 6)
    .option("--rows <n>", "rows in the cluster", whole(1000, 10_000_000), 100_000)
    .option("--plot <file>", "writes successes against offered load as SVG")
    .option("--etcd <path>", "the etcd binary", "etcd")
    .option("--directory <dir>", "where servers keep their data while they run", "rutile-data")
    .action(run);

function factorsOf(text: string): readonly number[] {
  const factors = text.split(",").map(Number);
  return factors.every((factor) => factor > 0 && factor <= MAX_FACTOR)
    ? factors.toSorted((a, b) => a - b)
    : refuse(`numbers above 0 and up to ${MAX_FACTOR}, separated by commas`);
}

async function run(options: Options, command: Command): Promise<void> {
  const { only, plot } = options;
  if (allowedCores().length < 2) command.error("error: this benchmark needs two cores");
  if (plot !== undefined) {
    if (!only.includes("spikes")) command.error("error: --plot needs spikes in --only");
    try {
      accessSync(dirname(plot), constants.W_OK);
    } catch {
      command.error(`error: --plot: cannot write in ${dirname(plot)}`);
    }
  }
  const products: Product[] = [];
  for (const name of options.systems) products.push(await productOf(name, options, command));
  if (only.includes("spikes")) {
    const series = await runSpikes(products, options, command);
    printSeries(series);
    if (plot !== undefined) writeFileSync(plot, plotOf(series));
  }
  if (only.includes("batch")) {
    const rows: string[][] = [];
    for (const product of products)
      await withSystem(product, { ...options, stores: 1 }, async (system) => {
        console.error(`${product.name}: batch jobs`);
        rows.push(...(await measureBatchJobs(system, options)));
      });
    printTable(BATCH_COLUMNS, rows);
  }
}

async function productOf(name: string, options: Options, command: Command): Promise<Product> {
  const { etcd, assumeDeadline, deadline } = options;
  const settings = assumeDeadline ? `server.assumed-deadline = "${deadline}ms"\n` : "";
  if (name === "current")
    return { type: "rutile", name: "this build", path: CURRENT_CLI, settings };
  if (name === LAST_RELEASE) {
    const path = releasedCli(name) ?? command.error(`error: this repository lacks release ${name}`);
    return { type: "rutile", name, path };
  }
  const version = await etcdVersion(etcd);
  if (version === undefined) command.error("error: etcd was not found: give its path with --etcd");
  return { type: "etcd", name: `etcd ${version}`, path: etcd };
}

async function runSpikes(
  products: readonly Product[],
  options: Options,
  command: Command,
): Promise<readonly Series[]> {
  const generators: Generator[] = [];
  for (const name of options.clients) generators.push(await generatorOf(name, command));
  const series: Series[] = [];
  for (const product of products)
    await withSystem(product, { ...options, stores: 3 }, async (system) => {
      for (const { name: client, program, expires = false, isRaw } of generators) {
        if (isRaw && product.type === "etcd") continue;
        for (const load of isRaw ? (["writes"] as const) : options.loads) {
          console.error(`${product.name}: ${load} from ${client}`);
          const target = { ...(await system.target()), expires };
          const spikes = await withGenerator(program, target, (generate) =>
            measureSpikes(system, generate, load, options),
          );
          series.push({ system: product.name, client, load, ...spikes });
        }
      }
    });
  return series;
}

async function generatorOf(client: string, command: Command): Promise<Generator> {
  if (client === "node") return { name: "Node.js", program: NODE_GENERATOR };
  if (client === "python") {
    const python = await installPython();
    if (typeof python !== "string") command.error(`error: --clients python: ${python.missing}`);
    return { name: "Python", program: [python, fileURLToPath(PYTHON_GENERATOR)], isRaw: true };
  }
  const binary = await buildGo("bench/cluster/loadgen");
  const program = [
    binary ?? command.error("error: Go was not found: use --clients node"),
    "spikes",
  ];
  return client === "go"
    ? { name: "Go", program }
    : { name: "Go, WithTimeout", program, expires: true };
}
