/** Splits a new cluster into many regions, whose leaders are spread evenly over its stores. */
import { setTimeout as sleep } from "node:timers/promises";
import { EMPTY_KEY, type Key } from "../../engine/base/bytes.ts";
import { haltScheduling, regionsOf, storesOf } from "./store-regions.ts";
import { waitFor } from "./processes.ts";
import { regionOf } from "./region.ts";
import type { Cluster } from "./rutile.ts";
import { splitBatch } from "./split.ts";

const SPLITS_AT_ONCE = 100;
/** Splitting pauses above this, so that a slow machine is not overloaded by the setup. */
const MAX_AWAKE = 800;

/** The first item of each of `regions` equal ranges of `count` items, but for the first range. */
export const rangeStarts = (count: number, regions: number): readonly number[] =>
  Array.from({ length: regions - 1 }, (_, i) => Math.ceil(((i + 1) * count) / regions));

/**
 * Makes each of the ascending `borders` the start of a region. New regions are led by the store of
 * their parent. With one parent on each store, PD has no leaders to move afterwards.
 */
export async function spreadRegions(cluster: Cluster, borders: readonly Key[]): Promise<void> {
  const { stores, pds } = cluster;
  const starts = [EMPTY_KEY, ...borders];
  const share = Math.ceil(starts.length / stores.length);
  const ranges = stores
    .map((_, i) => starts.slice(i * share, (i + 1) * share))
    .filter((range) => range.length > 0);
  if (ranges.length === 1) return;
  await splitBatch(
    cluster,
    ranges.slice(1).map(([start]) => start!),
  );
  for (const [i, [start]] of ranges.entries()) {
    const { address } = stores[i]!;
    await waitFor(`${address} leads a region`, 60_000, async () => {
      const region = await regionOf(pds[0]!.address, start!);
      if (region !== undefined && region.leader !== address)
        await moveLeader(cluster, region.id, address);
      return region?.leader === address;
    });
  }
  // PD would move a parent while the stores are briefly uneven, and all its later regions with it.
  await haltScheduling(cluster);
  for (let done = 1; done < share; done += SPLITS_AT_ONCE) {
    await untilHibernated(cluster, done * ranges.length - MAX_AWAKE);
    for (const range of ranges) {
      const next = range.slice(done, done + SPLITS_AT_ONCE);
      if (next.length > 0) await splitBatch(cluster, next);
    }
  }
  await waitFor("every region has a leader", 120_000, async () => {
    const led = (await regionsOf(cluster)).filter(({ leader }) => (leader?.id ?? 0) !== 0);
    return led.length >= starts.length || sleep(500, false);
  });
  await haltScheduling(cluster, false);
}

async function moveLeader(cluster: Cluster, region: number, address: string): Promise<void> {
  const to = (await storesOf(cluster)).find(({ store }) => store.address === address)?.store.id;
  const body = JSON.stringify({ name: "transfer-leader", region_id: region, to_store_id: to });
  const url = `http://${cluster.pds[0]!.address}/pd/api/v1/operators`;
  await (await fetch(url, { method: "POST", body })).arrayBuffer();
}

/** Returns at once for a release that does not report hibernation. */
export function untilHibernated({ stores }: Cluster, count: number): Promise<void> {
  return waitFor(`${count} regions hibernate`, 120_000, async () => {
    const metrics = await (await fetch(new URL("/metrics", stores[0]!.statusUrl))).text();
    const hibernated = /^tikv_store_regions_hibernated\S* (\d+)/m.exec(metrics)?.[1];
    // A scrape visits every region.
    return Number(hibernated ?? count) >= count || sleep(250, false);
  });
}
