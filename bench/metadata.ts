/**
 * The metadata of 100 TB: real placement members, GC, backup planning and a watch on mock stores.
 */
import { tmpdir } from "node:os";
import { setTimeout as sleep } from "node:timers/promises";
import { whole } from "../cli/common/numbers.ts";
import { STORES } from "./metadata/layout.ts";
import { createMembers, mainThreadMs, usageOf } from "./metadata/members.ts";
import { firstReports, type Measure, PHASES } from "./metadata/phases.ts";
import { Site } from "./metadata/site.ts";
import { type Declare, listOption } from "./options.ts";
import { CURRENT_CLI } from "./released.ts";
import { scratchDirectory } from "./scratch.ts";

interface Options {
  readonly regions: number;
  readonly phases: readonly string[];
  readonly delays: readonly number[];
  readonly election: number | undefined;
}

const COLUMNS = [
  "seconds",
  "leader CPU-s",
  "other CPU-s",
  "client CPU-s",
  "wait CPU-ms",
  "peak MiB",
];
const PROBE_MS = 50;

export const declare: Declare = (program) =>
  program
    .command("metadata")
    .description(`three placement members with the regions of 100 TB on ${STORES} mock stores`)
    .option("--regions <n>", "regions of 256 MiB", whole(STORES, 2_000_000), 400_000)
    .addOption(listOption("--phases", Object.keys(PHASES)))
    .option(
      "--delays <list>",
      "milliseconds in which stores answer GC, one round for each",
      (text) => text.split(",").map((one) => whole(0, 10_000)(one)),
      [2, 30],
    )
    .option("--election <seconds>", "a longer election-interval, for a busy machine", whole(1, 60))
    .action(run);

async function run({ regions, phases, delays, election }: Options): Promise<void> {
  printRow(`${regions} regions`, COLUMNS, "");
  const scratch = scratchDirectory(tmpdir(), "rutile-metadata-");
  const timing = election === undefined ? "" : `election-interval = "${election}s"\n`;
  const members = await createMembers(scratch.path, `${timing}[gc]\nenable = false\n`);
  const site = new Site(members, CURRENT_CLI, regions);
  const measure: Measure = (name, work) => measureRow(site, name, work);
  try {
    await site.start();
    await measure("first heartbeats", () => firstReports(site));
    for (const [name, phase] of Object.entries(PHASES))
      if (phases.includes(name)) await phase(site, measure, delays);
  } finally {
    await site.close();
    scratch.remove();
  }
}

async function measureRow(site: Site, name: string, work: Parameters<Measure>[1]): Promise<void> {
  const [before, ownBefore] = [usageOf(site.members), process.cpuUsage()];
  const startMs = performance.now();
  const done = new AbortController();
  const working = work().finally(() => done.abort());
  const [remark, waitMs] = await Promise.all([working, longestWaitMs(site, done.signal)]);
  const seconds = (performance.now() - startMs) / 1000;
  const { user, system } = process.cpuUsage(ownBefore);
  const leader = (await site.leader()).pid()!;
  const after = usageOf(site.members);
  const cpuOf = (pid: number): number =>
    after.get(pid)!.cpuSeconds - (before.get(pid)?.cpuSeconds ?? 0);
  const others = [...after.keys()].filter((pid) => pid !== leader);
  const times = [seconds, cpuOf(leader), Math.max(...others.map(cpuOf)), (user + system) / 1e6];
  const peakMiB = Math.max(...[...after.values()].map((usage) => usage.peakMiB));
  const cells = [...times.map((time) => time.toFixed(1)), waitMs.toFixed(0), peakMiB.toFixed(0)];
  printRow(name, cells, remark ?? "");
}

/** Counts a timestamp's wait in CPU time of the leader's main thread, which other load spares. */
async function longestWaitMs(site: Site, done: AbortSignal): Promise<number> {
  const leader = await site.leader();
  let longestMs = 0;
  while (!done.aborted) {
    const beforeMs = mainThreadMs(leader);
    await site.cluster.placement.timestamp(site.backoff());
    longestMs = Math.max(longestMs, mainThreadMs(leader) - beforeMs || 0);
    await sleep(PROBE_MS);
  }
  return longestMs;
}

/** Rows are printed as they are measured, because a run takes minutes. */
function printRow(name: string, cells: readonly string[], remark: string): void {
  const aligned = cells.map((cell, i) => cell.padStart(COLUMNS[i]!.length));
  console.log([name.padEnd(34), ...aligned, remark].join("  ").trimEnd());
}
