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
import { splitBatch } from "../cluster/split.ts";
import { waitFor } from "../cluster/processes.ts";
import { haltScheduling } from "../stores/regions.ts";

const SPLITS_AT_ONCE = 100;
/** Splitting pauses above this, so that a slow machine is not overloaded by the setup. */
const MAX_AWAKE = 800;
const SETTLE_MS = 10_000;
/** Covers one heartbeat of every hibernating region, and three rounds of resolved timestamps. */
const MEASURE_MS = 60_000;

const keyAt = (i: number): Key => `r${String(i).padStart(6, "0")}` as Key;

export async function idleRegions(regions: number): Promise<void> {
  const directory = mkdtempSync(join(tmpdir(), "rutile-idle-"));
  let cluster: Cluster | undefined;
  try {
    cluster = await startCluster({ directory, pds: 1, stores: 3 });
    await splitEvenly(cluster, regions);
    await sleep(SETTLE_MS);
    console.log(`${regions} idle regions, for 60 s from 10 s after all have hibernated`);
    await printUsage(cluster);
    await printFailover(cluster, `${keyAt(Math.floor(regions * 0.9))}x` as Key);
  } finally {
    await cluster?.stop();
    rmSync(directory, { recursive: true, force: true });
  }
}

/**
 * New regions are led by the store of their parent. With one parent on each store, PD has no
 * leaders to move afterwards, and the regions are idle.
 */
async function splitEvenly(cluster: Cluster, regions: number): Promise<void> {
  const { stores, pds } = cluster;
  const share = Math.ceil(regions / stores.length);
  const starts = stores.map((_, store) => store * share);
  const border = (i: number): Key => encodeKey(keyAt(i));
  await splitBatch(cluster, starts.slice(1).map(border));
  for (const [i, { address }] of stores.entries()) {
    await waitFor(`${address} leads a region`, 60_000, () =>
      moveLeader(pds[0]!.address, border(starts[i]!), address),
    );
  }
  // PD would move a parent while the stores are briefly uneven, and all its later regions with it.
  await haltScheduling(cluster);
  for (let done = 1; done < share; done += SPLITS_AT_ONCE) {
    await untilHibernated(cluster, done * stores.length - MAX_AWAKE);
    for (const start of starts) {
      const count = Math.min(SPLITS_AT_ONCE, share - done, regions - start - done);
      const borders = Array.from({ length: count }, (_, i) => border(start + done + i));
      if (count > 0) await splitBatch(cluster, borders);
    }
  }
  await untilHibernated(cluster, regions);
  await haltScheduling(cluster, false);
}

/** True if the store at `address` leads the region of `key`. Otherwise asks PD for a transfer. */
async function moveLeader(pd: string, key: Key, address: string): Promise<boolean> {
  const region = await regionOf(pd, key);
  if (region === undefined || region.leader === address) return region !== undefined;
  const api = `http://${pd}/pd/api/v1`;
  const { stores } = (await (await fetch(`${api}/stores`)).json()) as {
    stores: { store: { id: number; address: string } }[];
  };
  const to = stores.find(({ store }) => store.address === address)?.store.id;
  const body = JSON.stringify({ name: "transfer-leader", region_id: region.id, to_store_id: to });
  await (await fetch(`${api}/operators`, { method: "POST", body })).arrayBuffer();
  return false;
}

function untilHibernated({ stores }: Cluster, count: number): Promise<void> {
  return waitFor(`${count} regions hibernate`, 120_000, async () => {
    const metrics = await (await fetch(new URL("/metrics", stores[0]!.statusUrl))).text();
    if (Number(/^tikv_store_regions_hibernated\S* (\d+)/m.exec(metrics)?.[1]) >= count) return true;
    // A scrape visits every region.
    return sleep(250, false);
  });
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
