/**
 * `rutile/embedded` beside SQLite in WAL mode, in one process and in four. Both sync each commit.
 */
import { execFileSync } from "node:child_process";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { fileURLToPath } from "node:url";
import { whole } from "../runtime/cli/numbers.ts";
import { type Engine, ENGINES, entryOf, THIS_CHECKOUT } from "./embedded/engines.ts";
import { PROCESSES, type Processes, startProcesses } from "./embedded/processes.ts";
import { keyOf, rate, value, WORKLOADS } from "./embedded/workloads.ts";
import { median, printTable } from "./measure.ts";
import { type Declare, listOption } from "./options.ts";

interface Options {
  readonly only: readonly string[];
  readonly rows: number;
  readonly callers: number;
  readonly ms: number;
  readonly rounds: number;
  readonly against?: string;
}

interface Side {
  readonly name: string;
  readonly engine: keyof typeof ENGINES;
  readonly entry: string;
}

const LOAD_BATCH = 100;
const START = fileURLToPath(new URL("embedded/start.js", import.meta.url));

export const declare: Declare = (program) =>
  program
    .command("embedded")
    .description("rutile/embedded against SQLite: reads, commits, idle CPU and the time to start")
    .addOption(listOption("--only", [...Object.keys(WORKLOADS), "idle", "processes", "start"]))
    .option("--rows <n>", "rows of 100 bytes", whole(1000), 100_000)
    .option("--callers <n>", "concurrent callers, measured after a single one", whole(2), 64)
    .option("--ms <n>", "length of one measurement", whole(1), 1000)
    .option("--rounds <n>", "measurements, of which the median counts", whole(1), 3)
    .option("--against <checkout>", "another built Rutile, whose time to start is measured too")
    .action(run);

async function run(options: Options): Promise<void> {
  const root = mkdtempSync(join(tmpdir(), "rutile-embedded-"));
  process.on("exit", () => rmSync(root, { recursive: true, force: true }));
  const sides: Side[] = [
    { name: "rutile", engine: "rutile", entry: entryOf(THIS_CHECKOUT) },
    { name: "sqlite", engine: "sqlite", entry: "" },
  ];
  const open = async ({ name, engine, entry }: Side): Promise<Engine> =>
    (await ENGINES[engine](entry))(join(root, name));
  const engines: Engine[] = [];
  for (const side of sides) engines.push(await open(side));
  engines.push(await (await ENGINES.rutile(sides[0]!.entry))(join(root, "shared"), true));
  const loaded: number[] = [];
  for (const engine of engines) loaded.push(await load(engine, options.rows));
  const rows = [row(`load, ${LOAD_BATCH} rows a commit`, loaded)];
  const key = (): string => keyOf(Math.floor(Math.random() * options.rows));
  for (const [name, workload] of Object.entries(WORKLOADS)) {
    for (const callers of options.only.includes(name) ? [1, options.callers] : []) {
      const rates: number[][] = engines.map(() => []);
      for (let round = 0; round < options.rounds; round++) {
        // A measurement pays for the compactions of the one before, so the order alternates.
        const turns = [...engines.entries()];
        for (const [i, engine] of round % 2 === 0 ? turns : turns.toReversed())
          rates[i]!.push(await rate(() => workload(engine, key), callers, options.ms));
      }
      rows.push(row(`${name}, ${callers} at once`, rates.map(median)));
    }
  }
  printTable(["per second", "Rutile", "SQLite", "ratio", "shared / unshared"], rows);
  await engines.pop()!.close();
  if (options.only.includes("idle")) await measureIdle(10 * options.ms);
  for (const engine of engines) await engine.close();
  if (options.only.includes("processes")) await measureProcesses(root, options);
  if (!options.only.includes("start")) return;
  if (options.against !== undefined) {
    const side = { name: "other", engine: "rutile", entry: entryOf(options.against) } as const;
    const engine = await open(side);
    await load(engine, options.rows);
    await engine.close();
    sides.push(side);
  }
  measureStarts(root, sides, options.rounds);
}

const row = (
  name: string,
  [ours = 0, theirs = 0, shared]: readonly number[],
): readonly string[] => [
  name,
  ours.toFixed(0),
  theirs.toFixed(0),
  (ours / theirs).toFixed(2),
  ...(shared === undefined ? [] : [(shared / ours).toFixed(2)]),
];

/** Rows per second. */
async function load(engine: Engine, rows: number): Promise<number> {
  const begun = performance.now();
  for (let first = 0; first < rows; first += LOAD_BATCH) {
    const length = Math.min(LOAD_BATCH, rows - first);
    await engine.put(
      Array.from({ length }, (_, i) => keyOf(first + i)),
      value(),
    );
  }
  return (1000 * rows) / (performance.now() - begun);
}

/** The processes divide the callers among them. */
async function measureProcesses(root: string, options: Options): Promise<void> {
  const sides: Processes[] = [];
  for (const name of ["rutile", "sqlite"]) sides.push(await startProcesses(name, join(root, name)));
  // New processes have empty caches and unoptimised code.
  const warmUp = { workload: "get", callers: 16, rows: options.rows, ms: 10 * options.ms };
  for (const side of sides) await side.rate(warmUp);
  const lines: (readonly string[])[] = [];
  for (const workload of Object.keys(WORKLOADS)) {
    for (const callers of [1, Math.ceil(options.callers / PROCESSES)]) {
      const order = { workload, callers, rows: options.rows, ms: options.ms };
      const rates: number[][] = sides.map(() => []);
      for (let round = 0; round < options.rounds; round++)
        for (const [i, side] of sides.entries()) rates[i]!.push(await side.rate(order));
      lines.push(row(`${workload}, ${callers} in each`, rates.map(median)));
    }
  }
  console.log();
  printTable([`per second, ${PROCESSES} processes`, "Rutile", "SQLite", "ratio"], lines);
  console.log(`\ntakeover after a kill: ${(await sides[0]!.killOwner()).toFixed(0)} ms`);
  for (const side of sides) await side.stop();
}

/** Measures the CPU use of all threads, after the flushes and compactions that follow the load. */
async function measureIdle(ms: number): Promise<void> {
  await sleep(4 * ms);
  const before = process.cpuUsage();
  await sleep(ms);
  const { user, system } = process.cpuUsage(before);
  console.log(`\nidle: ${((user + system) / (10 * ms)).toFixed(2)} % of a core`);
}

/** Each start is that of a new process. The sides take turns. */
function measureStarts(root: string, sides: readonly Side[], rounds: number): void {
  const rows = ["new", "existing"].flatMap((kind) => {
    const runs = sides.map((): number[][] => []);
    for (let round = 0; round < rounds; round++) {
      for (const [i, { name, engine, entry }] of sides.entries()) {
        const directory = join(root, kind === "new" ? `${name}-${round}` : name);
        const output = execFileSync(process.execPath, [START, engine, entry, directory]);
        const [imported = 0, opened = 0, committed = 0] = JSON.parse(String(output)) as number[];
        runs[i]!.push([imported, opened, imported + opened, committed]);
        if (kind === "new") rmSync(directory, { recursive: true });
      }
    }
    const medians = runs.map((all) => [0, 1, 2, 3].map((i) => median(all.map((ms) => ms[i]!))));
    return medians.map((ms, i) => [
      `${sides[i]!.name}, ${kind} directory`,
      ...ms.map((value) => value.toFixed(0)),
      (medians[0]![2]! / ms[2]!).toFixed(2),
    ]);
  });
  console.log();
  printTable(["milliseconds", "import", "open", "both", "first commit", "ratio of both"], rows);
}
