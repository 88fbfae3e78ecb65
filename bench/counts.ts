/** The work of the stores for one operation, in counts that do not depend on the machine. */
import { whole } from "../cli/common/numbers.ts";
import {
  embeddedLoads,
  LOADS,
  type LoadName,
  type Recording,
  serverLoads,
} from "./counts/loads.ts";
import { allocatedBytes, count, replay } from "./counts/replay.ts";
import { ioHeader, ioRows } from "./counts/io-counts.ts";
import { printTable } from "./measure.ts";
import { type Declare, listOption, regionsOption } from "./options.ts";

interface Options {
  readonly regions: number;
  readonly only: readonly LoadName[];
  readonly operations: number;
  readonly functions: number;
}

export const declare: Declare = (program) =>
  program
    .command("counts")
    .description("steps, lookups, messages and allocations of the stores for one operation")
    .addOption(regionsOption(2))
    .addOption(listOption("--only", LOADS))
    .option("--operations <n>", "operations of each load", whole(1), 3000)
    .option("--functions <n>", "also list the most called functions", whole(0), 0)
    .action(run);

const HEADER = [
  "",
  "store steps",
  "Raft steps",
  "Raft states",
  "replicas",
  "map lookups",
  "messages",
  "calls",
  "KiB",
];

async function run({ regions, only, operations, functions }: Options): Promise<void> {
  const recordings = new Map<string, Recording>();
  for (const regionCount of [1, regions]) {
    const loads = await serverLoads(regionCount);
    const label = regionCount === 1 ? "1 region" : `${regionCount} regions`;
    for (const load of only)
      recordings.set(`${load}, ${label}`, await loads.record(load, operations));
  }
  recordings.set("put, embedded", await (await embeddedLoads()).record("put", operations));
  // V8 optimises the code first, which removes some allocations.
  for (const recording of recordings.values()) replay(recording);
  const bytes = [...recordings.values()].map(allocatedBytes);
  const rows: string[][] = [];
  for (const [at, [name, recording]] of [...recordings].entries()) {
    const { counts, functions: calls } = await count(recording);
    const figure = [...Object.values(counts), bytes[at]! / 1024];
    rows.push([
      name,
      ...figure.map((value) => value.toFixed(value < 10 ? 2 : value < 100 ? 1 : 0)),
    ]);
    const most = [...calls].sort(([, a], [, b]) => b - a).slice(0, functions);
    const lines = most.map(([called, times]) => [called, times.toFixed(1)]);
    if (lines.length > 0) printTable([name, "calls"], lines);
  }
  printTable(HEADER, rows);
  printTable(
    ["", ...ioHeader("bytes")],
    [...recordings].flatMap(([name, { io }]) =>
      ioRows(io, operations, operations).map((row) => [name, ...row]),
    ),
  );
}
