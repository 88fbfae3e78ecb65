/**
 * Kills three real stores with many regions under a bank load, and measures their recovery. Then
 * the same for one store, and for PD. All settings are the defaults.
 */
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import type { Key } from "../../engine/base/bytes.ts";
import { encodeKey } from "../../engine/mvcc/keys.ts";
import { connectTxn, type TxnClient } from "../../runtime/client/index.ts";
import { cpuSeconds } from "../cluster/cpu.ts";
import { waitFor } from "../cluster/processes.ts";
import { type Cluster, type Node, startCluster } from "../cluster/rutile.ts";
import { splitBatch } from "../cluster/split.ts";
import { audit, openAccounts, transfer } from "./bank.ts";

const SPLITS_AT_ONCE = 100;
/** Splitting pauses while more regions than this are awake. */
const MAX_AWAKE = 300;
const ACCOUNTS = 50;
const WORKERS = 4;
const LOAD_MS = 3000;
const POLL_MS = 500;
const PATIENCE_MS = 1_800_000;

const keyAt = (i: number): Key => `r${String(i).padStart(6, "0")}` as Key;
const seconds = (sinceMs: number): string =>
  `${((performance.now() - sinceMs) / 1000).toFixed(1)} s`;

export async function restart(regions: number): Promise<void> {
  const directory = mkdtempSync(join(tmpdir(), "rutile-restart-"));
  const stop = new AbortController();
  const cluster = await startCluster({ directory, pds: 1, stores: 3 });
  const { client, close } = connectTxn([cluster.endpoints]);
  try {
    const accounts = Array.from(
      { length: ACCOUNTS },
      (_, i) => `${keyAt(Math.floor((i * regions) / ACCOUNTS))}/account`,
    );
    await openAccounts(client, accounts);
    await createRegions(cluster, regions);
    const workers = Array.from({ length: WORKERS }, (_, i) =>
      transfer(client, accounts, `count/${i}`, stop.signal),
    );
    await sleep(LOAD_MS);
    await runPhases(cluster, client, regions);
    stop.abort();
    await audit(client, accounts, await Promise.all(workers));
  } finally {
    stop.abort();
    close();
    // A clean stop would transfer every leader.
    await Promise.all([...cluster.stores, ...cluster.pds].map((node) => node.kill()));
    rmSync(directory, { recursive: true, force: true });
  }
}

async function createRegions(cluster: Cluster, regions: number): Promise<void> {
  const startedAt = performance.now();
  const borders = Array.from({ length: regions - 1 }, (_, i) => encodeKey(keyAt(i + 1)));
  for (let i = 0; i < borders.length; i += SPLITS_AT_ONCE) {
    await untilHibernated(cluster.stores[0]!, i - MAX_AWAKE);
    await splitBatch(cluster, borders.slice(i, i + SPLITS_AT_ONCE));
  }
  await poll(async () => (await leaders(cluster.stores)) >= regions);
  console.log(`${regions} regions on 3 stores, made in ${seconds(startedAt)}`);
}

async function runPhases(cluster: Cluster, client: TxnClient, regions: number): Promise<void> {
  const { stores, pds } = cluster;
  const nodes = [...stores, ...pds];
  const [first, ...others] = stores as [Node, Node, Node];
  /** Each phase writes to regions that no client has touched, so some have lost their leader. */
  const serves = async (phase: number): Promise<unknown> =>
    Promise.all(
      [1, 2, 3, 4, 5, 6].map((i) => {
        const key = `${keyAt(Math.floor((i * regions) / 7) + phase)}/probe`;
        return client.transaction((t) => t.put(key, "v"), { timeoutMs: PATIENCE_MS });
      }),
    );
  const led = (by: readonly Node[]): Goals => ({
    "90 % have a leader": poll(async () => (await leaders(by)) >= 0.9 * regions),
    "all have a leader": poll(async () => (await leaders(by)) >= regions),
  });

  await Promise.all(nodes.map((node) => node.kill()));
  const startedAt = performance.now();
  await Promise.all(nodes.map((node) => node.start()));
  await measure(`kill -9 of all nodes; from their listening, after ${seconds(startedAt)}`, nodes, {
    "6 requested regions serve": serves(1),
    ...led(stores),
  });

  const lost = await leaders([first]);
  await first.kill();
  await measure(`kill -9 of a store with ${lost} leaders`, [...others, ...pds], {
    "6 requested regions serve": serves(2),
    ...led(others),
  });

  await first.start();
  await measure("that store returns; from its listening", nodes, {
    "6 requested regions serve": serves(3),
    "90 % of its replicas have caught up and hibernate": untilHibernated(first, 0.9 * regions),
  });

  await pds[0]!.kill();
  await pds[0]!.start();
  await measure("kill -9 of PD; from its listening", nodes, {
    "6 requested regions serve": serves(4),
    "PD knows 99 % of the leaders": poll(async () => (await known(cluster)) >= 0.99 * regions),
  });
}

type Goals = Readonly<Record<string, Promise<unknown>>>;

/** Prints when each goal is reached, and the processor time of the nodes until then. */
async function measure(title: string, nodes: readonly Node[], goals: Goals): Promise<void> {
  const startedAt = performance.now();
  const cpu = (): number => nodes.reduce((sum, node) => sum + cpuSeconds(node.pid()!), 0);
  const cpuBefore = cpu();
  console.log(title);
  await Promise.all(
    Object.entries(goals).map(async ([goal, reached]) => {
      await reached;
      console.log(`  ${goal}: ${seconds(startedAt)} (${(cpu() - cpuBefore).toFixed(1)} CPU s)`);
    }),
  );
}

/** Seldom, because a status page visits every replica. */
const poll = (isReached: () => Promise<boolean>): Promise<void> =>
  waitFor("the cluster recovers", PATIENCE_MS, async () => {
    if (await isReached()) return true;
    return sleep(POLL_MS, false);
  });

async function leaders(stores: readonly Node[]): Promise<number> {
  const pages = await Promise.all(
    stores.map(async (store) => (await fetch(store.statusUrl)).json()),
  );
  return (pages as { leaders: number }[]).reduce((sum, page) => sum + page.leaders, 0);
}

async function known({ endpoints }: Cluster): Promise<number> {
  const response = await fetch(`http://${endpoints}/pd/api/v1/stores`);
  const { stores } = (await response.json()) as { stores: { status: { leader_count?: number } }[] };
  return stores.reduce((sum, { status }) => sum + (status.leader_count ?? 0), 0);
}

const untilHibernated = (store: Node, count: number): Promise<void> =>
  poll(async () => {
    const metrics = await (await fetch(new URL("/metrics", store.statusUrl))).text();
    return Number(/^tikv_store_regions_hibernated\S* (\d+)/m.exec(metrics)?.[1]) >= count;
  });
