/**
 * This build beside another commit, so that a regression shows. Both clusters run at once with the
 * same data, and take turns under each load. One load generator and one client drive both.
 */
import type { Command } from "commander";
import { Key } from "../engine/base/bytes.ts";
import { encodeKey } from "../engine/mvcc/keys.ts";
import { time, whole } from "../cli/common/numbers.ts";
import { connectTxn } from "../client/index.ts";
import { cpuSeconds } from "./cluster/cpu.ts";
import { bordersOf, measure, preload, type RawLoad, SHAPES } from "./cluster/loadgen.ts";
import { startCluster } from "./cluster/rutile.ts";
import { spreadRegions } from "./cluster/spread.ts";
import { buildGo } from "./go.ts";
import { median, printTable } from "./measure.ts";
import { type Declare, listOption, regionsOption } from "./options.ts";
import { builtCli, CURRENT_CLI, resolveCommit } from "./released.ts";
import { accountBorders, drawOf } from "./txn/accounts.ts";
import { drive } from "./txn/load.ts";
import { fillRutile, rutileLoads } from "./txn/rutile-loads.ts";
import { scratchDirectory } from "./txn/scratch.ts";

/** The loads of the transactional client, with their labels in `rutileLoads`. */
const TXN_LOADS = {
  transfer: "transfer, one phase",
  "two-region-transfer": "transfer, two regions, async commit",
  "snapshot-get": "get",
} as const;

const RAW_LOADS = new Map(
  (Object.keys(SHAPES) as RawLoad[]).map((load) => [load.replace(" ", "-"), SHAPES[load]]),
);
const VALUE_BYTES = 128;
const TXN_CALLERS = 64;

interface Options {
  readonly only: readonly string[];
  readonly seconds: number;
  readonly rounds: number;
  readonly keys: number;
  readonly regions: number;
  readonly directory: string;
}

/** The measurements of one window. `cpuUs` is the CPU time of all servers per operation. */
interface Sample {
  readonly cpuUs: number;
  readonly p50Ms: number;
}

/** Runs one window of a load on one build. */
type Side = (load: string) => Promise<Sample>;

export const declare: Declare = (program) =>
  program
    .command("compare")
    .description("this build beside another commit: puts, gets (both need go) and transactions")
    .argument("<commit>", "a commit, branch or tag of this repository; it is built once")
    .addOption(listOption("--only", [...RAW_LOADS.keys(), ...Object.keys(TXN_LOADS)]))
    .option("--seconds <n>", "length of a window", time(1), 3)
    .option("--rounds <n>", "windows of each load that count, after a warm-up", whole(1), 3)
    .option("--keys <n>", "raw keys, and accounts", whole(4), 100_000)
    .addOption(regionsOption(1))
    .option("--directory <dir>", "where servers keep their data while they run", "rutile-data")
    .action(run);

async function run(name: string, options: Options, command: Command): Promise<void> {
  const commit = resolveCommit(name);
  const otherCli = commit === undefined ? undefined : builtCli(commit);
  if (commit === undefined || otherCli === undefined)
    command.error(`error: this repository has no commit "${name}"`);
  const wantsRaw = options.only.some((load) => RAW_LOADS.has(load));
  const loadgen = wantsRaw ? await buildGo("bench/cluster/loadgen") : undefined;
  if (wantsRaw && loadgen === undefined) console.log("compare: no go, so no raw loads");
  const only = options.only.filter((load) => loadgen !== undefined || !RAW_LOADS.has(load));
  const cleanups: (() => unknown)[] = [];
  try {
    const ours = await openSide(CURRENT_CLI, loadgen, options, cleanups);
    const theirs = await openSide(otherCli, loadgen, options, cleanups);
    const rows: string[][] = [];
    for (const load of only) rows.push(await compare(load, ours, theirs, options.rounds));
    console.log(`\nmedians of ${options.rounds} rounds; a ratio above 1: this build is better`);
    const columns = ["CPU us", commit, "ratio", "range", "p50 ms", commit, "ratio"];
    printTable(["load", ...columns], rows);
  } finally {
    for (const cleanup of cleanups.reverse()) await cleanup();
  }
}

async function compare(load: string, ours: Side, theirs: Side, rounds: number): Promise<string[]> {
  const pairs: (readonly [Sample, Sample])[] = [];
  for (let round = 0; round <= rounds; round++) {
    // A window can overlap the compactions of the one before, so the order alternates.
    const early = round % 2 === 0 ? await theirs(load) : undefined;
    const pair = [await ours(load), early ?? (await theirs(load))] as const;
    if (round === 0) continue;
    pairs.push(pair);
    const cpu = pair.map(({ cpuUs }) => cpuUs.toFixed(1));
    console.log(`round ${round} ${load}: ${cpu.join(" against ")} CPU us`);
  }
  const cells = (figure: keyof Sample, digits: number): string[] => {
    const own = median(pairs.map(([sample]) => sample[figure]));
    const other = median(pairs.map(([, sample]) => sample[figure]));
    return [own.toFixed(digits), other.toFixed(digits), (other / own).toFixed(2)];
  };
  const ratios = pairs.map(([own, other]) => other.cpuUs / own.cpuUs);
  const range = `${Math.min(...ratios).toFixed(2)} to ${Math.max(...ratios).toFixed(2)}`;
  return [load, ...cells("cpuUs", 1), range, ...cells("p50Ms", 2)];
}

async function openSide(
  cli: string,
  loadgen: string | undefined,
  { only, keys, regions, seconds, directory }: Options,
  cleanups: (() => unknown)[],
): Promise<Side> {
  const scratch = scratchDirectory(directory, "bench-compare-");
  cleanups.push(() => scratch.remove());
  const cluster = await startCluster({ directory: scratch.path, pds: 1, stores: 3, firstCli: cli });
  cleanups.push(() => cluster.stop());
  const servers = [...cluster.pds, ...cluster.stores].map((node) => node.pid()!);
  const { client, close } = connectTxn([cluster.endpoints]);
  cleanups.push(close);
  const target = { system: "rutile", endpoints: cluster.endpoints } as const;
  const space = { keys, valueBytes: VALUE_BYTES };
  const draw = drawOf(keys, regions);
  const wantsTxn = only.some((load) => load in TXN_LOADS);
  const raw = loadgen === undefined ? [] : bordersOf(keys, regions);
  // A transactional client cannot decode raw borders, so two encoded ones enclose them.
  const enclosed = raw.length === 0 ? [] : [encodeKey(Key("k")), ...raw, encodeKey(Key("l"))];
  await spreadRegions(cluster, wantsTxn ? [...accountBorders(draw), ...enclosed] : raw);
  if (loadgen !== undefined) await preload(loadgen, target, space);
  if (wantsTxn) await fillRutile(client, keys);
  const { transfers, get } = rutileLoads(client, draw);
  return async (name) => {
    const shape = RAW_LOADS.get(name);
    if (shape !== undefined) {
      const report = await measure(loadgen!, target, space, shape, seconds, { servers });
      if (report.errors > 0) throw new Error(`${name} on ${cli}: ${report.lastError}`);
      return { cpuUs: (1e6 * report.cpu["servers"]!) / report.ops, p50Ms: report.p50Us / 1000 };
    }
    const label = TXN_LOADS[name as keyof typeof TXN_LOADS];
    const load = [...transfers, get].find((one) => one.label === label)!;
    const serverCpu = (): number => servers.reduce((sum, pid) => sum + cpuSeconds(pid), 0);
    const report = await drive(load, { callers: TXN_CALLERS, seconds, serverCpu });
    return { cpuUs: (1e6 * report.serverCpu) / report.operations, p50Ms: report.p50Ms };
  };
}
