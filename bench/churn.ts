/**
 * Three real stores under a memory limit, and a mixed load at a steady size: disk usage, peak
 * memory, latency, pauses and elections. It can run through a rolling upgrade.
 */
import { existsSync, mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join, resolve } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { refuse, whole } from "../runtime/cli/numbers.ts";
import { connectRaw } from "../runtime/client/index.ts";
import { ChurnLoad, TTL_SECONDS } from "./churn/load.ts";
import { countElections, directoryBytes } from "./churn/observe.ts";
import type { ProbeReport } from "./churn/probe.ts";
import { type Cluster, startCluster } from "./cluster/rutile.ts";
import { slowReads } from "./disk/slow-read.ts";
import { printTable } from "./measure.ts";
import type { Declare } from "./options.ts";

interface Options {
  readonly size: number;
  readonly memory: number;
  readonly rate: number;
  readonly seconds: number;
  readonly readUs: number;
  readonly upgradeFrom?: string;
}

const MIB = 1 << 20;
const MAX_IDLE_S = 120;
/** Idling ends when no directory has shrunk for this long: three checks for space. */
const STABLE_S = 15;
const BETWEEN_RESTARTS_MS = 5000;

export const declare: Declare = (program) =>
  program
    .command("churn")
    .description("a queue, large values, deletes and TTL on three stores, at a steady size")
    .option("--size <MB>", "live data", whole(10), 300)
    .option("--memory <MiB>", "memory-usage-limit of each store", whole(64), 256)
    .option("--rate <MB>", "written per second, at most", whole(1), 10)
    .option("--seconds <n>", "duration of the load, after the upgrade if any", whole(1), 60)
    .option("--read-us <n>", "added to each disk read (needs a C compiler)", whole(0), 0)
    .option("--upgrade-from <checkout>", "start with this built release, upgrade under load", cliOf)
    .action(run);

function cliOf(checkout: string): string {
  const cli = resolve(checkout, "dist/runtime/cli.js");
  return existsSync(cli) ? cli : refuse("a directory with dist/runtime/cli.js");
}

async function run(options: Options): Promise<void> {
  const directory = mkdtempSync(join(tmpdir(), "rutile-churn-"));
  process.on("exit", () => rmSync(directory, { recursive: true, force: true, maxRetries: 10 }));
  const probe = new URL("churn/probe.js", import.meta.url).href;
  const cluster = await startCluster({
    directory,
    pds: 1,
    stores: 3,
    storeConfig: `memory-usage-limit = "${options.memory}MiB"\n[storage]\nenable-ttl = true\n`,
    env: {
      NODE_OPTIONS: `${process.env["NODE_OPTIONS"] ?? ""} --import ${probe}`,
      RUTILE_PROBE: directory,
      ...slowReads(directory, options.readUs),
    },
    ...(options.upgradeFrom === undefined ? {} : { firstCli: options.upgradeFrom }),
  });
  const { client, close } = connectRaw(cluster.endpoints.split(","));
  try {
    await measure(options, directory, cluster, new ChurnLoad(client, options.size * 1e6));
  } finally {
    close();
    await cluster.stop();
  }
}

async function measure(
  options: Options,
  directory: string,
  cluster: Cluster,
  load: ChurnLoad,
): Promise<void> {
  const sizes = (): number[] =>
    cluster.stores.map(({ name }) => directoryBytes(join(directory, name)));
  const elections = (): number => countElections(cluster.stores.map(({ log }) => log));
  const fillSeconds = await timed(load.fill());
  console.log(`filled ${mib(load.liveBytes)} MiB in ${fillSeconds.toFixed(0)} s`);

  let isDone = false;
  const running = timed(load.run(options.rate * 1e6, () => isDone));
  let peaks = sizes();
  let earlierElections = 0;
  try {
    if (options.upgradeFrom !== undefined) {
      await upgrade(cluster);
      earlierElections = elections();
      console.log(`upgraded all nodes; elections until then: ${earlierElections}`);
    }
    for (let second = 0; second < options.seconds; second++) {
      await sleep(1000);
      peaks = sizes().map((size, i) => Math.max(size, peaks[i]!));
    }
  } finally {
    isDone = true;
  }
  const seconds = await running;
  console.log(`wrote ${mib(load.writtenBytes)} MiB in ${seconds.toFixed(0)} s\n`);
  printLatencies(load);

  const diskBound = 1.5 * load.liveBytes + 128 * MIB;
  const idleSeconds = await timed(idle(sizes, diskBound));
  const idleSizes = sizes();
  await load.verify();
  const electionCount = elections() - earlierElections;
  const pids = cluster.stores.map((store) => store.pid());
  await cluster.stop();
  const rows = cluster.stores.map(({ name }, i) => {
    const probe = JSON.parse(
      readFileSync(join(directory, `${pids[i]}.json`), "utf8"),
    ) as ProbeReport;
    const memory = [peaks[i]!, idleSizes[i]!, probe.peakBytes].map(mib);
    return [name, ...memory, probe.pauseMs.toFixed(0), probe.stepMs.toFixed(0)];
  });
  console.log();
  printTable(
    [
      "",
      "peak disk MiB",
      "idle disk MiB",
      "peak memory MiB",
      "longest pause ms",
      "longest step, CPU ms",
    ],
    [...rows, ["bound", "", mib(diskBound), String(options.memory + 150), "", "50"]],
  );
  console.log(
    `\nidle for ${idleSeconds.toFixed(0)} s; elections: ${electionCount}; errors: ${load.errors.length}`,
  );
  if (load.errors.length > 0) throw new Error(load.errors.slice(0, 5).join("\n"));
}

async function upgrade({ pds, stores }: Cluster): Promise<void> {
  for (const node of [...pds, ...stores]) {
    await sleep(BETWEEN_RESTARTS_MS);
    await node.stop();
    await node.start();
  }
  await sleep(BETWEEN_RESTARTS_MS);
}

/** Waits until the last values have expired and the directories have stopped shrinking. */
async function idle(sizes: () => number[], bound: number): Promise<void> {
  await sleep(TTL_SECONDS * 1000);
  let before = sizes();
  for (let second = TTL_SECONDS, stable = 0; second < MAX_IDLE_S; second++) {
    await sleep(1000);
    const now = sizes();
    stable = now.some((size, i) => size < before[i]! - MIB) ? 0 : stable + 1;
    if (stable >= STABLE_S && Math.max(...now) <= bound) return;
    before = now;
  }
}

function printLatencies({ latencies }: ChurnLoad): void {
  const rows = [...latencies].map(([name, times]) => {
    const sorted = times.toSorted((a, b) => a - b);
    const quantiles = [0.5, 0.99, 1].map((q) =>
      sorted[Math.ceil(q * sorted.length) - 1]!.toFixed(1),
    );
    return [name, String(times.length), ...quantiles];
  });
  printTable(["operation", "count", "p50 ms", "p99 ms", "max ms"], rows);
}

async function timed(work: Promise<void>): Promise<number> {
  const start = performance.now();
  await work;
  return (performance.now() - start) / 1000;
}

const mib = (bytes: number): string => (bytes / MIB).toFixed(0);
