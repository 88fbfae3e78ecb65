/**
 * `npm run bench -- NAME [options]` runs one benchmark; without a name it lists them, and with
 * `--help` behind the name it lists the options.
 */
import { commandLine, statusOf } from "../cli/common/command-line.ts";
import type { Declare } from "./options.ts";

/** Loaded when they are wanted, as one must not weigh on another. */
const BENCHMARKS: Readonly<Record<string, () => Promise<{ readonly declare: Declare }>>> = {
  tikv: () => import("./tikv.ts"),
  features: () => import("./features.ts"),
  metadata: () => import("./metadata.ts"),
  counts: () => import("./counts.ts"),
};

const args = process.argv.slice(2);
const wanted = Object.entries(BENCHMARKS).filter(([name]) => name === args[0]);
const program = commandLine("npm run bench --").description("Runs a benchmark.");
for (const [, load] of wanted.length > 0 ? wanted : Object.entries(BENCHMARKS)) {
  (await load()).declare(program);
}
const argv = args.length === 0 ? ["--help"] : args;
process.exitCode = await statusOf(program.parseAsync(argv, { from: "user" }));
