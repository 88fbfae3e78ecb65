/**
 * `npm run bench -- NAME [options]` runs one benchmark; without a name it lists them, and with
 * `--help` behind the name it lists the options. Every benchmark compares with a peer in the same
 * run.
 */
import { commandLine, statusOf } from "../cli/common/command-line.ts";
import type { Declare } from "./options.ts";

/** Loaded when they are wanted, as one must not weigh on another. */
const BENCHMARKS: Readonly<Record<string, () => Promise<{ readonly declare: Declare }>>> = {
  features: () => import("./features.ts"),
  chaos: () => import("./chaos.ts"),
  counts: () => import("./counts.ts"),
  usual: () => import("./usual.ts"),
  overload: () => import("./overload.ts"),
  steady: () => import("./steady.ts"),
  "many-regions": () => import("./many-regions.ts"),
  cluster: () => import("./cluster.ts"),
  size: () => import("./size.ts"),
  stores: () => import("./stores.ts"),
  compare: () => import("./compare.ts"),
  memory: () => import("./memory.ts"),
  bulk: () => import("./bulk.ts"),
  "large-store": () => import("./large-store.ts"),
  feed: () => import("./feed.ts"),
  scaling: () => import("./scaling.ts"),
  metadata: () => import("./metadata.ts"),
  sql: () => import("./sql.ts"),
  tpcc: () => import("./tpcc.ts"),
  txn: () => import("./txn.ts"),
};

const args = process.argv.slice(2);
const wanted = Object.entries(BENCHMARKS).filter(([name]) => name === args[0]);
const program = commandLine("npm run bench --").description(
  "Runs a benchmark. Each compares with a peer in the same run.",
);
for (const [, load] of wanted.length > 0 ? wanted : Object.entries(BENCHMARKS)) {
  (await load()).declare(program);
}
const argv = args.length === 0 ? ["--help"] : args;
process.exitCode = await statusOf(program.parseAsync(argv, { from: "user" }));
