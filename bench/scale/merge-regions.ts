/** Measures how fast three real stores merge empty regions, and how long a client waits for it. */
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { assert } from "../../engine/base/assert.ts";
import type { Key } from "../../engine/base/bytes.ts";
import { encodeKey } from "../../engine/mvcc/keys.ts";
import { connectRaw } from "../../runtime/client/index.ts";
import { waitFor } from "../cluster/processes.ts";
import { type Cluster, startCluster } from "../cluster/rutile.ts";
import { splitBatch } from "../cluster/split.ts";

const REGIONS = 150;
const GOAL = 5;
const PATIENCE_MS = 600_000;
const PROBE_MS = 100;

const keyAt = (i: number): Key => `r${String(i).padStart(3, "0")}` as Key;

export async function mergeRegions(): Promise<void> {
  const directory = mkdtempSync(join(tmpdir(), "rutile-merge-"));
  let cluster: Cluster | undefined;
  try {
    cluster = await startCluster({ directory, pds: 1, stores: 3 });
    await splitBatch(
      cluster,
      Array.from({ length: REGIONS - 1 }, (_, i) => encodeKey(keyAt(i))),
    );
    await measure(cluster);
  } finally {
    await cluster?.stop();
    rmSync(directory, { recursive: true, force: true });
  }
}

async function measure(cluster: Cluster): Promise<void> {
  const api = `http://${cluster.pds[0]!.address}/pd/api/v1`;
  const count = async (): Promise<number> => {
    const response = await fetch(`${api}/regions/count`);
    return ((await response.json()) as { count: number }).count;
  };
  await waitFor(`${REGIONS} regions`, PATIENCE_MS, async () => (await count()) === REGIONS);
  const body = JSON.stringify({ "split-merge-interval": "1s" });
  const response = await fetch(`${api}/config`, { method: "POST", body });
  assert(response.ok, await response.text());
  const startedAt = performance.now();
  const { client, close } = connectRaw([cluster.endpoints]);
  try {
    let longestMs = 0;
    let left = REGIONS;
    for (let i = 0; left > GOAL; i++) {
      const readAt = performance.now();
      assert(readAt - startedAt < PATIENCE_MS, `${left} regions are left`);
      await client.get(keyAt((i * 37) % REGIONS), { timeoutMs: PATIENCE_MS });
      longestMs = Math.max(longestMs, performance.now() - readAt);
      await sleep(PROBE_MS);
      left = await count();
    }
    const seconds = Math.round((performance.now() - startedAt) / 1000);
    console.log(`${REGIONS} empty regions, after split-merge-interval is set to 1s`);
    console.log(`  ${left} regions after ${seconds} s; longest read ${Math.round(longestMs)} ms`);
  } finally {
    close();
  }
}
