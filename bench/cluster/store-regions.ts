/** Asks PD for a cluster's regions, and waits for it to spread them. */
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

const pdPage = async <T>({ pds }: Cluster, path: string): Promise<T> =>
  (await (await fetch(`http://${pds[0]!.address}/pd/api/v1/${path}`)).json()) as T;

export const regionsOf = async (cluster: Cluster): Promise<readonly RegionJson[]> =>
  (await pdPage<{ regions: RegionJson[] }>(cluster, "regions")).regions;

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
