/** Measures what idle regions cost three real stores, and how soon one fails over. */
import { mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import type { Key } from "../../engine/base/bytes.ts";
import { encodeKey } from "../../engine/mvcc/keys.ts";
import { connectRaw } from "../../runtime/client/index.ts";
import { cpuSeconds } from "../cluster/cpu.ts";
import { regionOf } from "../cluster/region.ts";
import { type Cluster, startCluster } from "../cluster/rutile.ts";
import { spreadRegions, untilHibernated } from "../cluster/spread.ts";

const SETTLE_MS = 10_000;
/** Covers one heartbeat of every hibernating region, and three rounds of resolved timestamps. */
const MEASURE_MS = 60_000;

const keyAt = (i: number): Key => `r${String(i).padStart(6, "0")}` as Key;

export async function idleRegions(regions: number): Promise<void> {
  const directory = mkdtempSync(join(tmpdir(), "rutile-idle-"));
  let cluster: Cluster | undefined;
  try {
    cluster = await startCluster({ directory, pds: 1, stores: 3 });
    const borders = Array.from({ length: regions - 1 }, (_, i) => encodeKey(keyAt(i + 1)));
    await spreadRegions(cluster, borders);
    await untilHibernated(cluster, regions);
    await sleep(SETTLE_MS);
    console.log(`${regions} idle regions, for 60 s from 10 s after all have hibernated`);
    await printUsage(cluster);
    await printFailover(cluster, `${keyAt(Math.floor(regions * 0.9))}x` as Key);
  } finally {
    await cluster?.stop();
    rmSync(directory, { recursive: true, force: true });
  }
}

async function printUsage({ stores, pds }: Cluster): Promise<void> {
  const nodes = [...stores, ...pds].map((node) => ({ name: node.name, pid: node.pid()! }));
  const before = nodes.map(({ pid }) => cpuSeconds(pid));
  await sleep(MEASURE_MS);
  for (const [i, { name, pid }] of nodes.entries()) {
    const percent = (100_000 * (cpuSeconds(pid) - before[i]!)) / MEASURE_MS;
    const kib = Number(/VmRSS:\s*(\d+)/.exec(readFileSync(`/proc/${pid}/status`, "latin1"))?.[1]);
    console.log(`  ${name}: ${percent.toFixed(1)} % of a core, ${Math.round(kib / 1024)} MiB`);
  }
}

async function printFailover(cluster: Cluster, key: Key): Promise<void> {
  const leader = (await regionOf(cluster.pds[0]!.address, key))?.leader;
  if (leader === undefined) throw new Error(`the region of ${key} has no leader`);
  const connection = connectRaw([cluster.endpoints]);
  try {
    const killedAt = performance.now();
    await cluster.storeAt(leader).kill();
    await connection.client.put(key, "v", { timeoutMs: 120_000 });
    const seconds = (performance.now() - killedAt) / 1000;
    console.log(`  first write after kill -9 of the leader's store: ${seconds.toFixed(1)} s`);
  } finally {
    connection.close();
  }
}
