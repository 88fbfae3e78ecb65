/**
 * Real processes with default settings grow from three stores to five and back, under a bank load.
 */
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { hex, Key } from "../../engine/base/bytes.ts";
import { encodeMemcomparable } from "../../engine/base/memcomparable.ts";
import { connectTxn } from "../../runtime/client/index.ts";
import { type Cluster, startCluster } from "../cluster/rutile.ts";
import { audit, openAccounts, transfer } from "./bank.ts";

const REGIONS = 70;
const ACCOUNTS = 10 * REGIONS;
const WORKERS = 4;
const TOLERANCE = 0.2;
const QUIET_MS = 15_000;
const PATIENCE_MS = 300_000;

interface RegionPage {
  readonly peers: readonly { readonly id: number; readonly store_id: number }[];
  readonly leader: { readonly store_id?: number } | null;
}

const account = (i: number): string => `account/${String(i).padStart(4, "0")}`;

export async function growAndShrink(): Promise<void> {
  const directory = mkdtempSync(join(tmpdir(), "rutile-scale-"));
  const cluster = await startCluster({ directory, pds: 1, stores: 3, spareStores: 2 });
  const { client, close } = connectTxn([cluster.endpoints]);
  const stop = new AbortController();
  try {
    const accounts = Array.from({ length: ACCOUNTS }, (_, i) => account(i));
    await openAccounts(client, accounts);
    const keys = Array.from({ length: REGIONS - 1 }, (_, i) =>
      hex(encodeMemcomparable(Key(account(10 * (i + 1))))),
    );
    await api(cluster, "POST", "regions/split", { split_keys: keys });
    const workers = Array.from({ length: WORKERS }, (_, i) =>
      transfer(client, accounts, `count/${i}`, stop.signal),
    );
    const first = await converge(cluster, "3 stores", 3, 0);
    const grown = await converge(cluster, "3 to 5 stores", 5, (2 * 3 * REGIONS) / 5, () =>
      Promise.all(cluster.stores.slice(3).map((store) => store.start())),
    );
    const leaving = [...first.keys()].slice(0, 2);
    const held = leaving.reduce((sum, id) => sum + (grown.get(id) ?? 0), 0);
    await converge(cluster, "5 to 3 stores", 3, held, () =>
      Promise.all(leaving.map((id) => api(cluster, "DELETE", `store/${id}`))),
    );
    stop.abort();
    await audit(client, accounts, await Promise.all(workers));
  } finally {
    stop.abort();
    close();
    await cluster.stop();
    rmSync(directory, { recursive: true, force: true });
  }
}

async function api<T>(cluster: Cluster, method: string, path: string, body?: object): Promise<T> {
  const response = await fetch(`http://${cluster.endpoints}/pd/api/v1/${path}`, {
    method,
    ...(body && { body: JSON.stringify(body) }),
  });
  if (!response.ok) throw new Error(`${method} ${path}: ${await response.text()}`);
  return (await response.json()) as T;
}

/** Waits until the cluster is even and at rest. Returns the number of replicas by store. */
async function converge(
  cluster: Cluster,
  title: string,
  stores: number,
  fewestMoves: number,
  begin?: () => Promise<unknown>,
): Promise<ReadonlyMap<number, number>> {
  const list = async (): Promise<readonly RegionPage[]> =>
    (await api<{ regions: RegionPage[] }>(cluster, "GET", "regions")).regions;
  const seen = new Set((await list()).flatMap(({ peers }) => peers.map(({ id }) => id)));
  const initial = seen.size;
  const start = performance.now();
  await begin?.();
  let [last, changedMs] = ["", 0];
  let evenMs: number | undefined;
  for (;;) {
    await sleep(500);
    const regions = await list();
    const elapsedMs = performance.now() - start;
    const peers = regions.flatMap((region) => region.peers);
    for (const { id } of peers) seen.add(id);
    const replicas = tally(peers.map((peer) => peer.store_id));
    const leaders = tally(regions.map(({ leader }) => leader?.store_id ?? 0));
    const isEven = (counts: ReadonlyMap<number, number>, total: number): boolean =>
      counts.size === stores &&
      [...counts.values()].every((count) => Math.abs((count * stores) / total - 1) <= TOLERANCE);
    evenMs =
      isEven(replicas, 3 * regions.length) && isEven(leaders, regions.length)
        ? (evenMs ?? elapsedMs)
        : undefined;
    const state = `replicas ${[...replicas.values()].join("/")}, leaders ${[...leaders.values()].join("/")}, ${seen.size - initial} moves`;
    if (state !== last) [last, changedMs] = [state, elapsedMs];
    if (elapsedMs > PATIENCE_MS)
      throw new Error(`${title}: no rest after ${PATIENCE_MS / 1000} s: ${state}`);
    if (evenMs === undefined || elapsedMs - changedMs < QUIET_MS) continue;
    console.log(
      `${title}: within 20 % of even after ${(evenMs / 1000).toFixed(0)} s, at rest after ${(changedMs / 1000).toFixed(0)} s; ${state} (fewest: ${fewestMoves})`,
    );
    return replicas;
  }
}

function tally(stores: readonly number[]): ReadonlyMap<number, number> {
  const counts = new Map<number, number>();
  for (const store of stores.toSorted((a, b) => a - b))
    counts.set(store, (counts.get(store) ?? 0) + 1);
  return counts;
}
