/**
 * The storage engine beside LevelDB (npm `classic-level`), and LMDB (npm `lmdb`) as the limit of
 * what reads can cost. Each engine runs in a process of its own, with the same entries and the same
 * memory budget. What is measured is described in `storage/phases.ts`.
 */
import { fork } from "node:child_process";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { whole } from "../runtime/cli/numbers.ts";
import { printTable } from "./measure.ts";
import { type Declare, listOption } from "./options.ts";
import { PHASES } from "./storage/phases.ts";
import type { Figures, Phase, Plan } from "./storage/phases.ts";

const OURS = "rutile";
const PEER = "leveldb";
const ENGINES: readonly string[] = [OURS, PEER, "lmdb"];
const MIB = 1024 * 1024;

/** What is printed: its name in `Figures`, and how it is shown. */
interface Row {
  readonly figure: string;
  readonly title: string;
  readonly show: (value: number) => string;
}

const perSecond = (value: number): string => Math.round(value).toLocaleString("en");
const fixed = (value: number): string => value.toFixed(2);
const tenths = (value: number): string => value.toFixed(1);
const megabytes = (value: number): string => (value / MIB).toFixed(0);

const ROWS: readonly Row[] = [
  { figure: "write", title: "random writes, batches of 100, synced: entries/s", show: perSecond },
  { figure: "write cpu", title: "  CPU us an entry, all threads", show: fixed },
  { figure: "write pause", title: "  longest pause, ms", show: tenths },
  { figure: "write own pause", title: "  less the wait for a processor, ms", show: tenths },
  { figure: "write turn", title: "  longest turn, ms on the processor", show: tenths },
  { figure: "write memory", title: "  peak memory, MiB", show: megabytes },
  { figure: "settle", title: "compaction of what was written, s", show: tenths },
  { figure: "settle pause", title: "  longest pause, ms", show: tenths },
  { figure: "settle own pause", title: "  less the wait for a processor, ms", show: tenths },
  { figure: "settle turn", title: "  longest turn, ms on the processor", show: tenths },
  { figure: "settle memory", title: "  peak memory, MiB", show: megabytes },
  { figure: "amplification", title: "  bytes written for one of data", show: fixed },
  { figure: "space", title: "  space for one byte of data", show: fixed },
  { figure: "open", title: "open, ms", show: tenths },
  { figure: "read hot", title: "reads, 100k warm: /s of CPU", show: perSecond },
  { figure: "read all", title: "reads, anywhere: /s of CPU", show: perSecond },
  { figure: "read absent", title: "reads, absent: /s of CPU", show: perSecond },
  { figure: "scan forward", title: "full scan: entries/s", show: perSecond },
  { figure: "scan forward cpu", title: "  CPU us an entry", show: fixed },
  { figure: "scan reverse", title: "full scan, reverse: entries/s", show: perSecond },
  { figure: "scan reverse cpu", title: "  CPU us an entry", show: fixed },
  { figure: "short forward", title: "scans of 100 entries: /s", show: perSecond },
  { figure: "short forward cpu", title: "  CPU us a scan", show: fixed },
  { figure: "short reverse", title: "scans of 100, reverse: /s", show: perSecond },
  { figure: "short reverse cpu", title: "  CPU us a scan", show: fixed },
  { figure: "read memory", title: "  peak memory, MiB", show: megabytes },
  { figure: "load", title: "load in order: entries/s", show: perSecond },
  { figure: "load cpu", title: "  CPU us an entry, all threads", show: fixed },
  { figure: "load pause", title: "  longest pause, ms", show: tenths },
  { figure: "load own pause", title: "  less the wait for a processor, ms", show: tenths },
  { figure: "load turn", title: "  longest turn, ms on the processor", show: tenths },
  { figure: "load memory", title: "  peak memory, MiB", show: megabytes },
];

interface Options {
  readonly entries: number;
  readonly memory: number;
  readonly compression?: true;
  readonly engines: readonly string[];
  readonly only: readonly Phase[];
  readonly directory: string;
  readonly json?: true;
}

export const declare: Declare = (program) =>
  program
    .command("storage")
    .description("the storage engine against LevelDB and LMDB")
    .option("--entries <n>", "entries of each store", whole(1), 5_000_000)
    .option("--memory <mb>", "budget of each engine", whole(1), 256)
    .option("--compression", "compress the tables")
    .addOption(listOption("--engines", ENGINES))
    .addOption(listOption("--only", PHASES))
    .option("--directory <dir>", "where the stores lie", tmpdir())
    .option("--json", "print figures as JSON")
    .action(run);

async function run({ entries, memory, engines, only, json, ...flags }: Options): Promise<void> {
  const memoryBytes = memory * MIB;
  const compression = flags.compression === true;
  const results = new Map<string, Figures>();
  for (const engine of engines) {
    const directory = mkdtempSync(join(flags.directory, `rutile-bench-${engine}-`));
    const plan: Plan = { directory, memoryBytes, compression, entries, only };
    try {
      results.set(engine, await inProcess(engine, plan));
    } finally {
      rmSync(directory, { recursive: true });
    }
  }
  if (json === true) console.log(JSON.stringify(Object.fromEntries(results)));
  else print(results, entries);
}

/** Runs the phases of one engine in a new process. */
function inProcess(engine: string, plan: Plan): Promise<Figures> {
  const file = fileURLToPath(new URL("./storage/child.js", import.meta.url));
  const child = fork(file, [engine, JSON.stringify(plan)]);
  return new Promise((resolve, reject) => {
    let figures: Figures | undefined;
    child.on("message", (message) => {
      figures = message as Figures;
    });
    child.on("error", reject);
    child.on("exit", (code, signal) => {
      if (code === 0 && figures !== undefined) resolve(figures);
      else reject(new Error(`${engine} ended with ${code ?? signal}`));
    });
  });
}

function print(results: ReadonlyMap<string, Figures>, entries: number): void {
  console.log(`\n${entries.toLocaleString("en")} entries of 24 + 128 bytes`);
  const engines = [...results.keys()];
  const ours = results.get(OURS);
  const peer = results.get(PEER);
  const table = ROWS.filter(({ figure }) =>
    engines.some((engine) => results.get(engine)?.[figure] !== undefined),
  ).map(({ figure, title, show }) => {
    const cells = engines.map((engine) => {
      const value = results.get(engine)?.[figure];
      return value === undefined ? "-" : show(value);
    });
    const [own, other] = [ours?.[figure], peer?.[figure]];
    const ratio = own === undefined || other === undefined ? undefined : own / other;
    return [title, ...cells, ratio === undefined ? "-" : ratio.toFixed(2)];
  });
  printTable(["", ...engines, `${OURS}/${PEER}`], table);
}
