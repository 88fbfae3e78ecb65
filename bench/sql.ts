/** TiDB on one Rutile store beside TiDB on unistore, by the CPU time of all their servers. */
import { setTimeout as sleep } from "node:timers/promises";
import { quiet } from "./cluster/cpu.ts";
import { query } from "./cluster/tidb.ts";
import { median, printTable } from "./measure.ts";
import type { Declare } from "./options.ts";
import { type Side, totalCpuSeconds, withSides } from "./sql/sides.ts";
import { latencyDuringScans, load, pointSelects, SCANS } from "./sql/workloads.ts";

interface Options {
  readonly rows: number;
  readonly rounds: number;
  readonly selects: number;
  readonly connections: number;
}

/** With the cache, TiDB would answer a repeated scan without running it. */
const CONFIG = "[tikv-client.copr-cache]\ncapacity-mb = 0\n";
const SETTLE_MS = 15_000;
const SCANS_PER_ROUND = 4;

export const declare: Declare = (program) =>
  program
    .command("sql")
    .description("scans and point selects through TiDB (TIDB_SERVER), beside its unistore")
    .option("--rows <count>", "rows in the table", Number, 1_000_000)
    .option("--rounds <count>", "rounds after the warm-up; the median is shown", Number, 3)
    .option("--selects <count>", "point selects per round", Number, 20_000)
    .option("--connections <count>", "connections for point selects, at least 2", Number, 32)
    .action(async (options: Options) => {
      for (const [name, value] of Object.entries(options)) {
        const least = name === "connections" ? 2 : 1;
        if (!Number.isSafeInteger(value) || value < least)
          program.error(`error: --${name} must be an integer of at least ${least}`);
      }
      const binary = process.env["TIDB_SERVER"];
      if (!binary) return console.log("skipped: set TIDB_SERVER to the path of tidb-server");
      const plan = { binary, stores: 1, connections: options.connections, config: CONFIG };
      await withSides(plan, (sides) => compare(sides, options));
    });

async function compare(sides: readonly Side[], { rows, rounds, selects }: Options): Promise<void> {
  const table: string[][] = [];
  const report = (name: string, [ours = 0, theirs = 0]: readonly number[], scale: number): void => {
    const figures = [(ours * scale).toFixed(1), (theirs * scale).toFixed(1)];
    table.push([name, ...figures, `${(theirs / ours).toFixed(2)}x`]);
    console.error(`${name}: ${figures.join(" against ")}`);
  };
  const repeated = async (work: (side: Side) => Promise<unknown>): Promise<number[]> => {
    const all: number[][] = [];
    for (let round = 0; round <= rounds; round++) all.push(await cpuOf(sides, work));
    return sides.map((_, side) => median(all.slice(1).map((round) => round[side]!)));
  };

  report(
    "load and ANALYZE, CPU s",
    await cpuOf(sides, ({ connections }) => load(connections[0]!, rows)),
    1,
  );
  // An idle store flushes and compacts what was loaded, which must not count for the scans.
  await sleep(SETTLE_MS);
  for (const { pids } of sides) await quiet(pids, 45);
  for (const [name, sql] of Object.entries(SCANS)) {
    const results = new Set<string>();
    const seconds = await repeated(async ({ connections }) => {
      for (let i = 0; i < SCANS_PER_ROUND; i++)
        results.add(JSON.stringify(await query(connections[0]!, sql)));
    });
    if (results.size !== 1) throw new Error(`the results of "${sql}" differ`);
    report(`${name}, CPU ms`, seconds, 1000 / SCANS_PER_ROUND);
  }
  report(
    "point select, CPU us",
    await repeated(({ connections }) => pointSelects(connections, rows, (done) => done < selects)),
    1e6 / selects,
  );
  const latencies: number[] = [];
  for (const { connections } of sides)
    latencies.push(await latencyDuringScans(connections, rows, 3 * rounds));
  report("point select during scans, p99 ms", latencies, 1);
  printTable([`${rows} rows`, "Rutile", "unistore", "ratio"], table);
}

/** Runs `work` on one side after the other. */
async function cpuOf(
  sides: readonly Side[],
  work: (side: Side) => Promise<unknown>,
): Promise<number[]> {
  const seconds: number[] = [];
  for (const side of sides) {
    const before = totalCpuSeconds(side.pids);
    await work(side);
    seconds.push(totalCpuSeconds(side.pids) - before);
  }
  return seconds;
}
