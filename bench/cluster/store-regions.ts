/** Waits for PD to spread a cluster's regions, and scans all of them at once. */
import { EMPTY_KEY, Key } from "../../engine/base/bytes.ts";
import { Context, KeyRange } from "../../engine/protocol/gen/kvrpcpb.ts";
import { Peer } from "../../engine/protocol/gen/metapb.ts";
import { TIKV_SERVICE } from "../../engine/protocol/services.ts";
import { createGrpcClient } from "../../runtime/grpc/client.ts";
import { waitFor } from "./processes.ts";
import type { Cluster } from "./rutile.ts";

export interface RegionJson {
  readonly id: number;
  readonly start_key: string;
  readonly end_key: string;
  readonly epoch: { readonly conf_ver: number; readonly version: number };
  readonly approximate_size: number;
  readonly peers: readonly { readonly store_id: number; readonly role?: number }[];
  readonly pending_peers?: readonly { readonly store_id: number }[];
  readonly down_peers?: readonly unknown[];
  readonly leader: { readonly id: number; readonly store_id: number } | null;
}

export interface StoreJson {
  readonly store: { readonly id: number; readonly address: string };
}

const { RawChecksum } = TIKV_SERVICE.methods;

export const pdPage = async <T>({ pds }: Cluster, path: string): Promise<T> =>
  (await (await fetch(`http://${pds[0]!.address}/pd/api/v1/${path}`)).json()) as T;

export const regionsOf = async (cluster: Cluster): Promise<readonly RegionJson[]> =>
  (await pdPage<{ regions: RegionJson[] }>(cluster, "regions")).regions;

export const storesOf = async (cluster: Cluster): Promise<readonly StoreJson[]> =>
  (await pdPage<{ stores: StoreJson[] }>(cluster, "stores")).stores;

/** Until each store leads equally many regions, and no operator runs. */
export function awaitBalance(cluster: Cluster, regions: number, stores: number): Promise<void> {
  return waitFor("PD spreads the regions", 180_000, async () => {
    const leaders = (await regionsOf(cluster)).map(({ leader }) => leader?.store_id ?? 0);
    const isEven = leaders.every(
      (id) => id !== 0 && leaders.filter((other) => other === id).length === regions / stores,
    );
    return (
      leaders.length === regions &&
      isEven &&
      (await pdPage<unknown[]>(cluster, "operators")).length === 0
    );
  });
}

/** A load that starts and stops looks uneven to PD, which would keep moving hot regions. */
export async function haltScheduling({ pds }: Cluster, isHalted: boolean = true): Promise<void> {
  const body = JSON.stringify({ "halt-scheduling": isHalted });
  const response = await fetch(`http://${pds[0]!.address}/pd/api/v1/config`, {
    method: "POST",
    body,
  });
  if (!response.ok) throw new Error(`PD does not halt scheduling: ${await response.text()}`);
}

/**
 * One caller for each region asks for its checksum, which reads every pair and returns none. Throws
 * if one is empty.
 */
export async function scanKeysPerSecond(cluster: Cluster, seconds: number): Promise<number> {
  const stores = await storesOf(cluster);
  const clients = new Map(stores.map(({ store }) => [store.id, createGrpcClient(store.address)]));
  const regions = await regionsOf(cluster);
  const startMs = performance.now();
  let keys = 0;
  const scan = async ({ id, epoch, leader, start_key, end_key }: RegionJson): Promise<void> => {
    const context = Context.make({
      regionId: id,
      regionEpoch: { confVer: epoch.conf_ver, version: epoch.version },
      peer: Peer.make({ id: leader!.id, storeId: leader!.store_id }),
    });
    const ranges = [KeyRange.make({ startKey: keyOf(start_key), endKey: keyOf(end_key) })];
    const request = RawChecksum.request.make({ context, ranges });
    do {
      const reply = await clients
        .get(leader!.store_id)!
        .unary(RawChecksum, request, { timeoutMs: 30_000 });
      if (!reply.ok || reply.response.error !== "")
        throw new Error(`the scan of region ${id} failed`);
      // The region was split or moved. The next window finds it.
      if (reply.response.regionError !== undefined) return;
      if (reply.response.totalKvs === 0) throw new Error(`region ${id} has no keys`);
      keys += reply.response.totalKvs;
    } while (performance.now() - startMs < 1000 * seconds);
  };
  try {
    await Promise.all(regions.map(scan));
    return (1000 * keys) / (performance.now() - startMs);
  } finally {
    for (const client of clients.values()) client.close();
  }
}

const keyOf = (hex: string): Key =>
  hex === "" ? EMPTY_KEY : Key(Buffer.from(hex, "hex").toString("latin1"));
