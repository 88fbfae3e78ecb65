/**
 * What one more gigabyte costs when it is loaded, moved to a new store, backed up and restored,
 * with no other load. A small run is subtracted, which removes fixed costs such as compiling.
 */
import { mkdirSync, mkdtempSync, rmSync } from "node:fs";
import { resolve } from "node:path";
import { Option } from "commander";
import { whole } from "../cli/common/numbers.ts";
import { measurePeers } from "./bulk/peers.ts";
import { type Cost, measureSteps, type Shape, STEPS } from "./bulk/steps.ts";
import { printTable } from "./measure.ts";
import { type Declare, listOption } from "./options.ts";
import { builtCli, CURRENT_CLI } from "./released.ts";

interface Options extends Shape {
  readonly against?: string;
  readonly directory: string;
}

const SMALL_MIB = 64;

export const declare: Declare = (program) =>
  program
    .command("bulk")
    .description("CPU for each gigabyte that is loaded, moved, backed up and restored")
    .option("--mib <n>", "keys and values", whole(2 * SMALL_MIB), 2000)
    .option("--value <bytes>", "size of each value", whole(1, 65_536), 1000)
    .addOption(
      new Option("--order <order>", "of the load").choices(["sorted", "random"]).default("sorted"),
    )
    .option("--text", "values are text that compresses by about half", false)
    .option("--shared", "the stores may write and read the backups themselves", false)
    .addOption(listOption("--steps", STEPS))
    .option("--against <commit>", "also measures this commit, which is built once")
    .option("--directory <dir>", "where servers keep their data while they run", "rutile-data")
    .action(run);

async function run(options: Options): Promise<void> {
  mkdirSync(options.directory, { recursive: true });
  const root = mkdtempSync(resolve(options.directory, "bulk-"));
  process.on("exit", () => rmSync(root, { recursive: true, force: true, maxRetries: 10 }));
  const { against } = options;
  const other = against === undefined ? undefined : builtCli(against);
  if (against !== undefined && other === undefined) throw new Error(`${against} is not a commit`);
  const costsOf = async (cli: string): Promise<ReadonlyMap<string, number>> => {
    const small = await measureSteps(cli, root, { ...options, mib: SMALL_MIB });
    const large = await measureSteps(cli, root, options);
    return new Map([...large].map(([step, cost]) => [step, perGb(small.get(step)!, cost)]));
  };
  const ours = await costsOf(CURRENT_CLI);
  const theirs = other === undefined ? undefined : await costsOf(other);
  const compared = (step: string, cost: number): string[] => {
    const old = theirs?.get(step);
    return old === undefined ? [] : [old.toFixed(1), (cost / old).toFixed(2)];
  };
  const header = [
    "CPU-seconds per further GB",
    "this build",
    ...(theirs ? [against!, "ratio"] : []),
  ];
  printTable(header, [
    ...[...ours].map(([step, cost]) => [step, cost.toFixed(1), ...compared(step, cost)]),
    ...measurePeers(root, options).map(([name, cost]) =>
      header.map((_, column) => [name, cost?.toFixed(1) ?? "not installed"][column] ?? ""),
    ),
  ]);
}

const perGb = (small: Cost, large: Cost): number =>
  Math.max(0, large.cpuSeconds - small.cpuSeconds) / (large.gb - small.gb);
