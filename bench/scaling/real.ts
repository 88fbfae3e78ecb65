/** The clusters of real processes of `bench scaling`. */
import {
  existsSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmdirSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { connectTxn, type TxnClient } from "../../runtime/client/index.ts";
import { type Cluster, type ClusterPlan, startCluster } from "../cluster/rutile.ts";
import { scratchDirectory } from "../txn/scratch.ts";
import {
  Callers,
  CALLERS_PER_CLIENT,
  fill,
  imbalanceOf,
  type Load,
  measure,
  type Measurement,
} from "./loads.ts";

export const FIRST_STORES = 3;
const PERIOD_US = 100_000;
/**
 * With a small share of a core, V8 would compile for minutes. So stores have no limit at first.
 * The added ones need longer, because they get their regions meanwhile.
 */
const WARM_UP_MS = 8000;
const ADDED_WARM_UP_MS = 60_000;
const INTERVAL_SECONDS = 15;

/** Runs `body` with three stores that hold the rows. `connect` opens so many more clients. */
export async function withRealCluster<T>(
  plan: Partial<ClusterPlan>,
  body: (cluster: Cluster, connect: (count: number) => readonly TxnClient[]) => Promise<T>,
): Promise<T> {
  const scratch = scratchDirectory(tmpdir(), "rutile-scaling-");
  const pdConfig = "[schedule]\nlow-space-ratio = 0.99\nhigh-space-ratio = 0.98\n";
  const storeConfig = `memory-usage-limit = "1GiB"\n${plan.storeConfig ?? ""}`;
  const cluster = await startCluster({
    directory: scratch.path,
    pds: 1,
    stores: FIRST_STORES,
    pdConfig,
    ...plan,
    storeConfig,
  });
  const connections: ReturnType<typeof connectTxn>[] = [];
  const connect = (count: number): readonly TxnClient[] => {
    const added = Array.from({ length: count }, () => connectTxn(cluster.endpoints));
    connections.push(...added);
    return added.map(({ client }) => client);
  };
  try {
    await fill(connect(1)[0]!);
    return await body(cluster, connect);
  } finally {
    for (const connection of connections) connection.close();
    await Promise.all([...cluster.stores, ...cluster.pds].map((node) => node.kill()));
    scratch.remove();
  }
}

export function measureFor(
  { pds, stores }: Cluster,
  callers: Pick<Callers, "succeeded" | "failed">,
  seconds: number,
): Promise<Measurement> {
  const pids = [...pds, ...stores].filter(({ running }) => running).map((node) => node.pid()!);
  const threads = pids.map(busiestThread);
  const readTimes = (): readonly number[] => [1000 * performance.now(), ...threads.map(threadUs)];
  return measure(callers, readTimes, () => sleep(1000 * seconds));
}

/** The engine of a store runs in a worker thread. */
function busiestThread(pid: number): string {
  const threads = readdirSync(`/proc/${pid}/task`).map((id) => `/proc/${pid}/task/${id}`);
  return threads.reduce((a, b) => (threadUs(a) >= threadUs(b) ? a : b));
}

const threadUs = (thread: string): number =>
  Number.parseInt(readFileSync(`${thread}/schedstat`, "latin1"), 10) / 1000;

export interface Growth {
  /** Of a core, for each store. */
  readonly percent: number;
  /** Before the stores are added, and again afterwards. */
  readonly seconds: number;
  /** A control group with the controller `cpu`, in which this user may create others. */
  readonly cgroup: string;
}

/** Saturates three stores and adds three. Returns the last measurements before and after that. */
export function addStores(
  cli: string,
  load: Load,
  groups: readonly string[],
  seconds: number,
): Promise<readonly Measurement[]> {
  return withRealCluster({ spareStores: FIRST_STORES, firstCli: cli }, async (cluster, connect) => {
    const callers = new Callers(connect(1), groups.length * CALLERS_PER_CLIENT, load, Math.random);
    const results: Measurement[] = [];
    try {
      for (const from of [0, FIRST_STORES]) {
        const stores = cluster.stores.slice(from, from + FIRST_STORES);
        for (const store of stores) if (!store.running) await store.start(cli);
        await sleep(from === 0 ? WARM_UP_MS : ADDED_WARM_UP_MS);
        for (const [i, store] of stores.entries())
          writeFileSync(join(groups[from + i]!, "cgroup.procs"), String(store.pid()));
        results.push(await watch(cluster, callers, seconds));
      }
    } finally {
      await callers.stop();
    }
    return results;
  });
}

/** Creates a control group of version 1 or 2, which is removed when this process ends. */
export function createGroup({ cgroup, percent }: Growth): string {
  const group = mkdtempSync(join(cgroup, "rutile-scaling-"));
  process.once("exit", () => removeGroup(group));
  const quotaUs = (PERIOD_US * percent) / 100;
  const unified = join(group, "cpu.max");
  const legacy = join(group, "cpu.cfs_quota_us");
  if (existsSync(unified)) writeFileSync(unified, `${quotaUs} ${PERIOD_US}`);
  else if (existsSync(legacy)) writeFileSync(legacy, String(quotaUs));
  else throw new Error(`${cgroup} is no control group whose children have the controller cpu`);
  return group;
}

/** A store that has just been killed keeps its group busy for a moment. */
function removeGroup(group: string, attempts = 50): void {
  try {
    rmdirSync(group);
  } catch (error) {
    if (attempts === 0) throw error;
    Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 100);
    removeGroup(group, attempts - 1);
  }
}

async function watch(cluster: Cluster, callers: Callers, seconds: number): Promise<Measurement> {
  for (let elapsed = INTERVAL_SECONDS; ; elapsed += INTERVAL_SECONDS) {
    const last = await measureFor(cluster, callers, INTERVAL_SECONDS);
    const { length: regions } = await cluster.pds[0]!.regionStarts();
    console.log(
      `${last.storeUs.length} stores, ${elapsed} s: ${Math.round(last.rate)} a second in ${regions} regions; ` +
        `the busiest store has ${imbalanceOf(last).toFixed(2)} times the mean; ${last.failed} calls failed`,
    );
    if (elapsed >= seconds) return last;
  }
}
