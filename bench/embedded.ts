/** `rutile/embedded` beside SQLite in WAL mode, both in this process and syncing each commit. */
import { execFileSync } from "node:child_process";
import { randomBytes } from "node:crypto";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { fileURLToPath } from "node:url";
import { whole } from "../runtime/cli/numbers.ts";
import { type Engine, ENGINES, entryOf, THIS_CHECKOUT } from "./embedded/engines.ts";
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

const VALUE_BYTES = 100;
const LOAD_BATCH = 100;
const START = fileURLToPath(new URL("embedded/start.js", import.meta.url));

const keyOf = (row: number): string => `row/${String(row).padStart(10, "0")}`;
const values = randomBytes(1 << 20);
const value = (): Uint8Array => {
  const at = Math.floor(Math.random() * (values.length - VALUE_BYTES));
  return values.subarray(at, at + VALUE_BYTES);
};

type Workload = (engine: Engine, key: () => string) => Promise<unknown>;

const WORKLOADS: Readonly<Record<string, Workload>> = {
  get: (engine, key) => engine.get(key()),
  scan: (engine, key) => engine.scan(key(), 100),
  put: (engine, key) => engine.put([key()], value()),
  transfer: (engine, key) => engine.swap(key(), key()),
};

export const declare: Declare = (program) =>
  program
    .command("embedded")
    .description("rutile/embedded against SQLite: reads, commits, idle CPU and the time to start")
    .addOption(listOption("--only", [...Object.keys(WORKLOADS), "idle", "start"]))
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
  const loaded: number[] = [];
  for (const engine of engines) loaded.push(await load(engine, options.rows));
  const rows = [row(`load, ${LOAD_BATCH} rows a commit`, loaded)];
  const key = (): string => keyOf(Math.floor(Math.random() * options.rows));
  for (const [name, workload] of Object.entries(WORKLOADS)) {
    for (const callers of options.only.includes(name) ? [1, options.callers] : []) {
      const rates: number[][] = engines.map(() => []);
      for (let round = 0; round < options.rounds; round++) {
        for (const [i, engine] of engines.entries())
          rates[i]!.push(await rate(() => workload(engine, key), callers, options.ms));
      }
      rows.push(row(`${name}, ${callers} at once`, rates.map(median)));
    }
  }
  printTable(["per second", "Rutile", "SQLite", "ratio"], rows);
  if (options.only.includes("idle")) await measureIdle(10 * options.ms);
  for (const engine of engines) await engine.close();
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

const row = (name: string, [ours = 0, theirs = 0]: readonly number[]): readonly string[] => [
  name,
  ours.toFixed(0),
  theirs.toFixed(0),
  (ours / theirs).toFixed(2),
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

async function rate(once: () => Promise<unknown>, callers: number, ms: number): Promise<number> {
  const begun = performance.now();
  let done = 0;
  const caller = async (): Promise<void> => {
    for (; performance.now() - begun < ms; done++) await once();
  };
  await Promise.all(Array.from({ length: callers }, caller));
  return (1000 * done) / (performance.now() - begun);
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
