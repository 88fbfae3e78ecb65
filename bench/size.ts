/**
 * A cluster of real size: loads three stores, so that regions split by themselves, and runs YCSB's
 * workload A while a store is added, one is killed, one is removed and a backup is taken. It ends
 * by comparing every key, and fails if a call has failed or a row is wrong.
 */
import { mkdirSync, mkdtempSync, rmSync, statfsSync } from "node:fs";
import { totalmem } from "node:os";
import { resolve } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import type { Command } from "commander";
import { time, whole } from "../cli/common/numbers.ts";
import { connectTxn } from "../client/index.ts";
import { quiet } from "./cluster/cpu.ts";
import { type Cluster, startCluster } from "./cluster/rutile.ts";
import type { Declare } from "./options.ts";
import { MOVES, secondsSince, type Site } from "./size/moves.ts";
import { Rows } from "./size/rows.ts";
import { Timeline } from "./size/timeline.ts";
import { Meter, pidsOf } from "./size/usage.ts";

interface Options {
  readonly gb: number;
  readonly minutes: number;
  readonly callers: number;
  readonly memory: number;
  readonly directory: string;
}

const MIB = 1 << 20;
/** Four stores with all data while one is removed, and room for compactions and logs. */
const neededBytes = (bytes: number): number => 4.75 * bytes + 2e9;
/** The run ends below this, before it harms others that use the disk. */
const LEAST_FREE_BYTES = 1e9;
const REST_SECONDS = 300;
/** The warm-up, the steady load and each move begin at a multiple of this fraction of the run. */
const INTERVALS = 2 + MOVES.length;

export const declare: Declare = (program) =>
  program
    .command("size")
    .description("YCSB A on gigabytes, while stores are added, killed, removed and backed up")
    .option("--gb <n>", "keys and values", time(1), 12)
    .option("--minutes <n>", "of load; it goes on until the last move has ended", time(1), 60)
    .option("--callers <n>", "each with one operation at a time", whole(1, 128), 64)
    .option(
      "--memory <MiB>",
      "memory-usage-limit of each store",
      whole(64),
      Math.floor(totalmem() / 8 / MIB),
    )
    .option("--directory <dir>", "where servers keep their data while they run", "rutile-data")
    .action(run);

function freeBytes(directory: string): number {
  const { bavail, bsize } = statfsSync(directory);
  return bavail * bsize;
}

const gb = (bytes: number): string => `${(bytes / 1e9).toFixed(2)} GB`;

async function run(options: Options, command: Command): Promise<void> {
  mkdirSync(options.directory, { recursive: true });
  const [free, needed] = [freeBytes(options.directory), neededBytes(options.gb * 1e9)];
  if (free < needed)
    command.error(`error: ${options.directory} has ${gb(free)} free, and needs ${gb(needed)}`);
  const directory = mkdtempSync(resolve(options.directory, "bench-size-"));
  let isRight = false;
  process.on("exit", () => {
    const names = ["pd1", "store1", "store2", "store3", "store4", "backup"];
    for (const path of isRight ? [directory] : names.map((name) => resolve(directory, name)))
      rmSync(path, { recursive: true, force: true, maxRetries: 10 });
    if (!isRight) console.error(`the logs are kept in ${directory}`);
  });
  const cluster = await startCluster({
    directory,
    pds: 1,
    stores: 3,
    spareStores: 1,
    // The stores share one machine. By default each would take most of its memory, and PD would
    // move nothing to a store because of what the others have on the disk.
    storeConfig: `memory-usage-limit = "${options.memory}MiB"\n`,
    pdConfig: "[schedule]\nhigh-space-ratio = 0.998\nlow-space-ratio = 0.999\n",
  });
  setInterval(() => {
    if (freeBytes(directory) < LEAST_FREE_BYTES) throw new Error("the disk is nearly full");
    for (const node of [...cluster.pds, ...cluster.stores])
      if (node.pid() !== undefined && !node.running) throw new Error(`${node.name} has exited`);
  }, 1000).unref();
  const { client, close } = connectTxn(cluster.endpoints);
  try {
    const rows = new Rows(client, options.gb * 1e9);
    await measure(options, cluster, directory, rows);
    console.log(`failed calls: ${rows.failedCalls}; wrong rows: ${rows.wrongRows}`);
    if (rows.messages.length > 0) throw new Error(rows.messages.join("\n"));
    isRight = true;
  } finally {
    close();
    await cluster.stop();
  }
}

async function measure(
  { minutes, callers }: Options,
  cluster: Cluster,
  directory: string,
  rows: Rows,
): Promise<void> {
  const meter = new Meter(cluster, directory);
  const intervalMs = (minutes * 60_000) / INTERVALS;
  const timeline = new Timeline(cluster, meter, rows, Math.max(10_000, intervalMs / 10));
  const results: string[] = [];
  const stop = new AbortController();
  try {
    let startMs = performance.now();
    await timeline.during("load", () => rows.load());
    results.push(`load: ${rows.count} rows, ${gb(rows.writtenBytes)}, in ${secondsSince(startMs)}`);
    // The compactions that the load has left behind count for it.
    await timeline.during("load", () => quiet(cluster.stores.flatMap(pidsOf), REST_SECONDS));

    const running = rows.run(callers, stop.signal);
    startMs = performance.now();
    const untilInterval = async (phase: string, interval: number): Promise<void> => {
      const leftMs = startMs + interval * intervalMs - performance.now();
      if (leftMs > 1000) await timeline.during(phase, () => sleep(leftMs));
    };
    await untilInterval("warm-up", 1);
    await untilInterval("steady", 2);
    const endedAt = (ms: number): void => timeline.endPhaseAt(ms);
    const site: Site = { cluster, directory, meter, rows: rows.count, endedAt };
    for (const [i, [name, move]] of MOVES.entries()) {
      results.push(`${name}: ${await timeline.during(name, () => move(site))}`);
      await untilInterval("between", i + 3);
    }
    stop.abort();
    await running;

    startMs = performance.now();
    await rows.compare();
    results.push(`compared ${rows.count} rows in ${secondsSince(startMs)}`);
  } finally {
    stop.abort();
    timeline.printPhases();
    console.log(`\n${results.join("\n")}`);
    const memory = (meter.peakMemory / MIB).toFixed(0);
    console.log(`peak memory of a store: ${memory} MiB; peak disk of all: ${gb(meter.peakDisk)}`);
  }
}
