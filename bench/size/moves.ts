/** What an operator does to the cluster under load. Each move returns the times that it took. */
import { execFile } from "node:child_process";
import { mkdirSync, rmSync } from "node:fs";
import { rm } from "node:fs/promises";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { promisify } from "node:util";
import { waitFor } from "../cluster/processes.ts";
import type { Cluster, Node } from "../cluster/rutile.ts";
import { CURRENT_CLI } from "../released.ts";
import { pdPage, regionsOf, storesOf } from "../cluster/store-regions.ts";
import type { Meter } from "./usage.ts";

const PATIENCE_MS = 3_600_000;
const POLL_MS = 500;
/** Balancing has ended when the new store has not gained a replica for this long. */
const BALANCED_MS = 60_000;
/** Longer than a store takes to count as disconnected. */
const DOWN_MS = 30_000;

export interface Site {
  readonly cluster: Cluster;
  readonly directory: string;
  readonly meter: Meter;
  readonly rows: number;
  /** For a move that learns only later when it has ended. */
  readonly endedAt: (ms: number) => void;
}

export type Move = (site: Site) => Promise<string>;

export const MOVES: readonly (readonly [name: string, move: Move])[] = [
  ["add", addStore],
  ["kill", killStore],
  ["remove", removeStore],
  ["backup", takeBackup],
];

export const secondsSince = (startMs: number, endMs: number = performance.now()): string =>
  `${((endMs - startMs) / 1000).toFixed(1)} s`;

const until = (what: string, holds: () => Promise<boolean>): Promise<void> =>
  waitFor(what, PATIENCE_MS, async () => (await holds()) || sleep(POLL_MS, false));

/** A new store answers before it has registered. */
export async function idOf(cluster: Cluster, { name, address }: Node): Promise<number> {
  let id: number | undefined;
  await until(`PD knows ${name}`, async () => {
    id = (await storesOf(cluster)).find(({ store }) => store.address === address)?.store.id;
    return id !== undefined;
  });
  return id!;
}

const replicasOn = async (cluster: Cluster, id: number): Promise<number> =>
  (await regionsOf(cluster)).filter(({ peers }) => peers.some((peer) => peer.store_id === id))
    .length;

async function addStore({ cluster, endedAt }: Site): Promise<string> {
  const startMs = performance.now();
  const added = cluster.stores[3]!;
  await added.start();
  const id = await idOf(cluster, added);
  const isOnIt = (peer: { readonly store_id: number }): boolean => peer.store_id === id;
  let movedMs = performance.now();
  let most = 0;
  await until("the new store has its share", async () => {
    // Moves of hot regions never end, so they count only while they raise the store's share.
    const operators = await pdPage<string[]>(cluster, "operators");
    const regions = await regionsOf(cluster);
    const complete = regions.filter(
      ({ peers, pending_peers = [] }) => peers.some(isOnIt) && !pending_peers.some(isOnIt),
    ).length;
    if (complete > most || operators.some((one) => one.startsWith("balance-region")))
      movedMs = performance.now();
    most = Math.max(most, complete);
    return performance.now() - movedMs > BALANCED_MS;
  });
  endedAt(movedMs);
  const regions = (await regionsOf(cluster)).length;
  const count = await replicasOn(cluster, id);
  return `a fourth store has ${count} of ${regions} regions after ${secondsSince(startMs, movedMs)}`;
}

async function killStore({ cluster, meter }: Site): Promise<string> {
  const regions = await regionsOf(cluster);
  const id = regions.find(({ leader }) => (leader?.store_id ?? 0) !== 0)!.leader!.store_id;
  const { address } = (await storesOf(cluster)).find(({ store }) => store.id === id)!.store;
  const killed = cluster.storeAt(address);
  await meter.readIo();
  meter.read();
  const killedMs = performance.now();
  await killed.kill();
  await until("other stores lead all regions", async () =>
    (await regionsOf(cluster)).every(({ leader }) => ![0, id].includes(leader?.store_id ?? 0)),
  );
  const led = secondsSince(killedMs);
  await sleep(DOWN_MS);
  const startMs = performance.now();
  await killed.start();
  const serves = secondsSince(startMs);
  await until("the killed store has caught up", async () =>
    (await regionsOf(cluster)).every(
      ({ pending_peers = [], down_peers = [] }) => pending_peers.length + down_peers.length === 0,
    ),
  );
  return (
    `others lead the regions of ${killed.name} after ${led}; ` +
    `restarted, it serves after ${serves} and has caught up after ${secondsSince(startMs)}`
  );
}

export async function removeStore({ cluster, directory, meter }: Site): Promise<string> {
  const removed = cluster.stores[1]!;
  const id = await idOf(cluster, removed);
  const count = await replicasOn(cluster, id);
  const startMs = performance.now();
  await cluster.pds[0]!.api(`store/${id}`, "DELETE");
  await until("the removed store is a tombstone", async () => {
    const { store } = await pdPage<{ store: { state_name: string } }>(cluster, `store/${id}`);
    return store.state_name === "Tombstone";
  });
  const took = secondsSince(startMs);
  await meter.readIo();
  meter.read();
  await removed.stop();
  rmSync(join(directory, removed.name), { recursive: true });
  mkdirSync(join(directory, removed.name));
  return `${removed.name}, with ${count} regions, is a tombstone after ${took}`;
}

export async function takeBackup(
  { cluster, directory, rows }: Site,
  cli: string = CURRENT_CLI,
): Promise<string> {
  const target = join(directory, "backup");
  const args = [cli, "backup", target, "--pd", cluster.endpoints, "--json", "--quiet"];
  const startMs = performance.now();
  const { stdout } = await promisify(execFile)(process.execPath, args);
  const took = secondsSince(startMs);
  const { keys } = JSON.parse(stdout) as { keys: number };
  if (keys !== rows) throw new Error(`the backup has ${keys} of ${rows} keys`);
  // The clients share this thread, and the removal of many GB takes seconds.
  await rm(target, { recursive: true });
  return `${keys} keys in ${took}`;
}
