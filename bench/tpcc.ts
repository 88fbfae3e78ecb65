/** TPC-C through TiDB on Rutile and on unistore, by the servers' CPU time for each transaction. */
import { execFile } from "node:child_process";
import { promisify } from "node:util";
import { quiet } from "./cluster/cpu.ts";
import { median, printTable } from "./measure.ts";
import type { Declare } from "./options.ts";
import { type Side, totalCpuSeconds, withSides } from "./sql/sides.ts";

interface Options {
  readonly stores: number;
  readonly threads: number;
  readonly transactions: number;
  readonly rounds: number;
}

/** CPU milliseconds for each transaction. */
interface Cost {
  readonly tidb: number;
  readonly all: number;
}

const MAX_SETTLE_SECONDS = 12;

export const declare: Declare = (program) =>
  program
    .command("tpcc")
    .description("TPC-C on one warehouse through TiDB (TIDB_SERVER, GO_TPC), beside its unistore")
    .option("--stores <count>", "stores of Rutile; 3 replicate each region", Number, 1)
    .option("--threads <count>", "clients", Number, 4)
    .option("--transactions <count>", "transactions per round", Number, 1000)
    .option("--rounds <count>", "rounds after the warm-up; the median is shown", Number, 3)
    .action(async (options: Options) => {
      for (const [name, value] of Object.entries(options)) {
        // go-tpc does not end if a client's share of the transactions is 0.
        const least = name === "transactions" ? options.threads : 1;
        if (!Number.isSafeInteger(value) || value < least)
          program.error(`error: --${name} must be an integer of at least ${least}`);
      }
      const { TIDB_SERVER: binary, GO_TPC: goTpc } = process.env;
      if (!binary || !goTpc)
        return console.log("skipped: set TIDB_SERVER and GO_TPC to the paths of the two programs");
      const plan = { binary, stores: options.stores, connections: 0, config: "" };
      await withSides(plan, (sides) => compare(goTpc, sides, options));
    });

async function compare(goTpc: string, sides: readonly Side[], options: Options): Promise<void> {
  await Promise.all(sides.map((side) => tpcc(goTpc, side, "prepare --no-check -T 2")));
  await Promise.all(sides.map(({ pids }) => quiet(pids, MAX_SETTLE_SECONDS)));
  const costs = sides.map((): Cost[] => []);
  for (let round = 0; round <= options.rounds; round++) {
    for (const [i, side] of sides.entries()) {
      const cost = await measure(goTpc, side, options);
      console.error(
        `round ${round}, ${i === 0 ? "Rutile" : "unistore"}: ${cost.all.toFixed(1)} ms`,
      );
      if (round > 0) costs[i]!.push(cost);
    }
  }
  const row = (name: string, part: keyof Cost): string[] => {
    const [ours = 0, theirs = 0] = costs.map((all) => median(all.map((cost) => cost[part])));
    return [name, ours.toFixed(1), theirs.toFixed(1), `${(ours / theirs).toFixed(2)}x`];
  };
  printTable(
    ["CPU ms per transaction", "Rutile", "unistore", "Rutile / unistore"],
    [row("all servers", "all"), row("TiDB's process", "tidb")],
  );
}

async function measure(goTpc: string, side: Side, options: Options): Promise<Cost> {
  const seconds = (): number[] => [side.pids.slice(0, 1), side.pids].map(totalCpuSeconds);
  const before = seconds();
  const output = await tpcc(
    goTpc,
    side,
    `run -T ${options.threads} --count ${options.transactions}`,
  );
  const after = seconds();
  const counts = [...output.matchAll(/Summary\] \w+ .*Count: (\d+)/g)];
  const done = counts.reduce((sum, [, count]) => sum + Number(count), 0);
  // go-tpc exits with 0 even if a transaction fails.
  if (done === 0 || /_ERR|failed/.test(output)) throw new Error(`TPC-C has failed:\n${output}`);
  const [tidb = 0, all = 0] = after.map((total, i) => (1000 * (total - before[i]!)) / done);
  return { tidb, all };
}

async function tpcc(goTpc: string, { port }: Side, args: string): Promise<string> {
  const all = `tpcc -H 127.0.0.1 -P ${port} --warehouses 1 ${args}`.split(" ");
  const { stdout, stderr } = await promisify(execFile)(goTpc, all, { maxBuffer: 64 << 20 });
  return stdout + stderr;
}
