/**
 * Loads a cluster, adds a store, backs it up and restores it. CPU is that of all servers, the
 * client and the commands. A step ends when the stores have stopped writing. Memtables and regions
 * are scaled with the data, so that every size has about sixteen regions.
 */
import { execFile } from "node:child_process";
import { randomBytes } from "node:crypto";
import { mkdtempSync, readFileSync, rmSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { promisify } from "node:util";
import { connectTxn, type TxnClient } from "../../client/index.ts";
import { cpuSeconds } from "../cluster/cpu.ts";
import { waitFor } from "../cluster/processes.ts";
import { type Cluster, startCluster } from "../cluster/rutile.ts";
import { pidsOf } from "../size/usage.ts";
import { type RegionJson, regionsOf, storesOf } from "../cluster/store-regions.ts";

/** The load always runs. The last two need the backup. */
export const STEPS: readonly string[] = ["load", "move", "backup", "incremental", "restore"];

export interface Data {
  readonly mib: number;
  readonly value: number;
  readonly order: "sorted" | "random";
  readonly text: boolean;
}

export interface Shape extends Data {
  readonly shared: boolean;
  readonly steps: readonly string[];
}

export interface Cost {
  readonly cpuSeconds: number;
  readonly gb: number;
}

export const KEY_BYTES = 14;
const LOADERS = 8;
const TRANSACTION_ROWS = 256;
const POOL_BYTES = 16 << 20;
const PATIENCE_MS = 1_800_000;
/** The stores are at rest when they have written less than a megabyte in this time. */
const REST_MS = 6000;
/** A prime, so that its multiples visit every row. */
const STRIDE = 1_000_003;

export const rowsOf = ({ mib, value }: Data): number =>
  TRANSACTION_ROWS * Math.round((mib * 2 ** 20) / (KEY_BYTES + value) / TRANSACTION_ROWS);

export async function measureSteps(
  cli: string,
  root: string,
  shape: Shape,
): Promise<ReadonlyMap<string, Cost>> {
  const costs = new Map<string, Cost>();
  const rows = rowsOf(shape);
  const gb = (rows * (KEY_BYTES + shape.value)) / 1e9;
  const directory = mkdtempSync(join(root, "run-"));
  const [full, changes] = [join(directory, "full"), join(directory, "changes")];
  const wants = (...steps: string[]): boolean => steps.some((one) => shape.steps.includes(one));
  const command = (cluster: Cluster, ...args: string[]): Promise<number> =>
    runCommand(cli, cluster, ...args).then(() => 1);
  /** `work` returns the share of the data that it has handled. */
  const step = async (
    cluster: Cluster,
    name: string,
    work: () => Promise<number>,
  ): Promise<void> => {
    const [before, startMs] = [usedBy(cluster), performance.now()];
    const handled = gb * (await work());
    const seconds = (performance.now() - startMs) / 1000;
    await rest(cluster);
    const cpu = usedBy(cluster).map((used, i) => used - before[i]!);
    costs.set(name, { cpuSeconds: cpu[0]! + cpu[1]!, gb: handled });
    const split = `${cpu[0]!.toFixed(1)} CPU-s of servers, ${cpu[1]!.toFixed(1)} of clients`;
    console.error(`${name}, ${handled.toFixed(2)} GB: ${seconds.toFixed(1)} s, ${split}`);
  };
  await inCluster(cli, directory, shape, async (cluster) => {
    const { client, close } = connectTxn(cluster.endpoints);
    const put = writerOf(client, shape);
    try {
      await step(cluster, "load", () => load(put, rows));
      if (wants("move")) {
        await cluster.stores[3]!.start(cli);
        await step(cluster, "move", () => movedShare(cluster));
      }
      if (wants("backup", "incremental", "restore"))
        await step(cluster, "backup", () => command(cluster, "backup", full));
      if (!wants("incremental")) return;
      await put(0);
      await step(cluster, "incremental", () => command(cluster, "backup", changes, "--base", full));
    } finally {
      close();
    }
  });
  if (wants("restore")) {
    await inCluster(cli, directory, shape, (cluster) =>
      step(cluster, "restore", () => command(cluster, "restore", full)),
    );
  }
  rmSync(directory, { recursive: true });
  return costs;
}

/** Returns what the command has printed. */
export async function runCommand(
  cli: string,
  cluster: Cluster,
  ...args: string[]
): Promise<string> {
  const all = [cli, ...args, "--pd", cluster.endpoints, "--quiet"];
  return (await promisify(execFile)(process.execPath, all)).stdout;
}

export async function loadRows({ endpoints }: Cluster, shape: Data): Promise<void> {
  const { client, close } = connectTxn(endpoints);
  await load(writerOf(client, shape), rowsOf(shape)).finally(close);
}

async function inCluster(
  cli: string,
  root: string,
  { mib, shared }: Shape,
  body: (cluster: Cluster) => Promise<void>,
): Promise<void> {
  const directory = mkdtempSync(join(root, "cluster-"));
  const cluster = await startCluster({
    directory,
    pds: 1,
    stores: 3,
    spareStores: 1,
    firstCli: cli,
    storeConfig: `memory-usage-limit = "3GiB"
backup.allowed-storage = ${JSON.stringify(shared ? [root] : [])}
coprocessor.region-split-size = "${Math.round(mib / 16)}MiB"
rocksdb.defaultcf.write-buffer-size = "${Math.round(mib / 32)}MiB"\n`,
    pdConfig: "[schedule]\nlow-space-ratio = 0.99\nhigh-space-ratio = 0.98\n",
  });
  try {
    await body(cluster);
  } finally {
    await Promise.all([...cluster.stores, ...cluster.pds].map((node) => node.kill()));
    rmSync(directory, { recursive: true });
  }
}

/** CPU-seconds of the servers, and of this process with the commands that have ended. */
export function usedBy({ pds, stores }: Cluster): readonly number[] {
  const servers = [...pds, ...stores].flatMap(pidsOf);
  return [servers.reduce((sum, pid) => sum + cpuSeconds(pid), 0), cpuSeconds(process.pid)];
}

export function rest({ stores }: Cluster): Promise<void> {
  const written = (): number =>
    stores
      .flatMap(pidsOf)
      .map((pid) => Number(/wchar: (\d+)/.exec(readFileSync(`/proc/${pid}/io`, "latin1"))![1]))
      .reduce((sum, bytes) => sum + bytes, 0);
  return waitFor("the stores come to rest", PATIENCE_MS, async () => {
    const before = written();
    await sleep(REST_MS);
    return written() - before < 1 << 20;
  });
}

/** Commits the rows from the given one on. Values are pieces of one pool. */
function writerOf(client: TxnClient, shape: Data): (from: number) => Promise<void> {
  const pool = shape.text ? textOf(POOL_BYTES) : randomBytes(POOL_BYTES);
  const rows = rowsOf(shape);
  const keyOf = (row: number): string =>
    `user${String(shape.order === "sorted" ? row : (row * STRIDE) % rows).padStart(10, "0")}`;
  return (from) =>
    client.transaction(
      async (transaction) => {
        for (let row = from; row < from + TRANSACTION_ROWS; row++) {
          const at = Math.floor(Math.random() * (pool.length - shape.value));
          await transaction.put(keyOf(row), pool.subarray(at, at + shape.value));
        }
      },
      { timeoutMs: 120_000 },
    );
}

/** JSON records whose fields repeat. */
function textOf(bytes: number): Buffer {
  const words = Array.from({ length: 60 }, () => randomBytes(5).toString("hex"));
  const word = (): string => words[Math.floor(Math.random() * words.length)]!;
  let text = "";
  while (text.length < bytes) {
    const id = Math.floor(Math.random() * 1e9);
    text += JSON.stringify({ id, name: word(), city: word(), tags: [word(), word(), word()] });
  }
  return Buffer.from(text);
}

async function load(put: (from: number) => Promise<void>, rows: number): Promise<number> {
  let next = 0;
  const loader = async (): Promise<void> => {
    while (next < rows) await put((next += TRANSACTION_ROWS) - TRANSACTION_ROWS);
  };
  await Promise.all(Array.from({ length: LOADERS }, loader));
  return 1;
}

/** Waits until the fourth store has filled, and returns its share of the data. */
async function movedShare(cluster: Cluster): Promise<number> {
  const { address } = cluster.stores[3]!;
  const sizeOf = (regions: readonly RegionJson[]): number =>
    regions.reduce((sum, region) => sum + region.approximate_size, 0);
  let share = 0;
  await waitFor("the new store fills", PATIENCE_MS, async () => {
    const before = share;
    await sleep(2 * REST_MS);
    const id = (await storesOf(cluster)).find(({ store }) => store.address === address)?.store.id;
    const regions = await regionsOf(cluster);
    const isThere = ({ peers }: RegionJson): boolean =>
      peers.some(({ store_id: store, role = 0 }) => store === id && role === 0);
    share = sizeOf(regions.filter(isThere)) / sizeOf(regions);
    return share > 0.4 && share === before;
  });
  return share;
}
