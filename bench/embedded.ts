/** `rutile/embedded` beside SQLite in WAL mode, both in this process and syncing each commit. */
import { execFileSync } from "node:child_process";
import { randomBytes } from "node:crypto";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { fileURLToPath } from "node:url";
import { whole } from "../runtime/cli/numbers.ts";
import { type Engine, ENGINES } from "./embedded/engines.ts";
import { median, printTable } from "./measure.ts";
import { type Declare, listOption } from "./options.ts";

interface Options {
  readonly only: readonly string[];
  readonly rows: number;
  readonly callers: number;
  readonly ms: number;
  readonly rounds: number;
}

const NAMES = ["rutile", "sqlite"] as const;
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
    .action(run);

async function run(options: Options): Promise<void> {
  const root = mkdtempSync(join(tmpdir(), "rutile-embedded-"));
  process.on("exit", () => rmSync(root, { recursive: true, force: true }));
  const engines: Engine[] = [];
  for (const name of NAMES) engines.push(await (await ENGINES[name]())(join(root, name)));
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
  if (options.only.includes("start")) measureStarts(root, options.rounds);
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

/** Of all threads, after the flushes and compactions that follow the load. */
async function measureIdle(ms: number): Promise<void> {
  await sleep(4 * ms);
  const before = process.cpuUsage();
  await sleep(ms);
  const { user, system } = process.cpuUsage(before);
  console.log(`\nidle: ${((user + system) / (10 * ms)).toFixed(2)} % of a core`);
}

/** Each start is that of a new process. */
function measureStarts(root: string, rounds: number): void {
  const rows = NAMES.flatMap((name) =>
    ["new", "existing"].map((kind) => {
      const runs = Array.from({ length: rounds }, (_, round) => {
        const directory = join(root, kind === "new" ? `${name}-${round}` : name);
        const output = execFileSync(process.execPath, [START, name, directory]);
        return JSON.parse(String(output)) as readonly number[];
      });
      const medians = [0, 1, 2].map((i) => median(runs.map((times) => times[i]!)).toFixed(0));
      return [`${name}, ${kind} directory`, ...medians];
    }),
  );
  console.log();
  printTable(["milliseconds", "import", "open", "first commit"], rows);
}
