/** The clusters of real processes of `bench scaling`. */
import {
  existsSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmdirSync,
  writeFileSync,
} from "node:fs";
import { availableParallelism, tmpdir } from "node:os";
import { basename, dirname, join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { connectTxn, type TxnClient } from "../../client/index.ts";
import { type Cluster, type ClusterPlan, startCluster } from "../cluster/rutile.ts";
import { scratchDirectory } from "../txn/scratch.ts";
import { Callers, fill, imbalanceOf, type Load, measure, type Measurement } from "./loads.ts";

export const FIRST_STORES = 3;
const PERIOD_US = 100_000;
/**
 * With a small share of a core, V8 takes minutes to compile a store's code for its new role. So the
 * limit is lifted for this time, between the spreading and the measurement.
 */
const WARM_UP_MS = 20_000;
const MEASURED_SECONDS = 30;
/** A throttled store answers late, so it takes more callers to saturate it. */
const CALLERS = 768;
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
  const threads = pids.map(engineThread);
  const readTimes = (): readonly number[] => [1000 * performance.now(), ...threads.map(threadUs)];
  return measure(callers, readTimes, () => sleep(1000 * seconds));
}

/** A store's engine has a named thread. For a member of PD, the busiest thread counts. */
function engineThread(pid: number): string {
  const threads = readdirSync(`/proc/${pid}/task`).map((id) => `/proc/${pid}/task/${id}`);
  const named = threads.find((one) => readFileSync(`${one}/comm`, "latin1") === "rutile-store\n");
  return named ?? threads.reduce((a, b) => (threadUs(a) >= threadUs(b) ? a : b));
}

const threadUs = (thread: string): number =>
  Number.parseInt(readFileSync(`${thread}/schedstat`, "latin1"), 10) / 1000;

export interface Growth {
  /** Of a core, for each store. */
  readonly percent: number;
  /** For the load to be spread over six stores. Three get half of it. */
  readonly seconds: number;
  /** A control group with the controller `cpu`, in which this user may create others. */
  readonly cgroup: string;
  /** Flushes, compactions and V8's compiler then have no limit, as on a node with a spare core. */
  readonly threadOnly?: boolean;
}

/** Saturates three stores and adds three. Returns the measurements before and after that. */
export function addStores(
  cli: string,
  load: Load,
  groups: readonly string[],
  { percent, seconds, threadOnly = false }: Growth,
): Promise<readonly Measurement[]> {
  return withRealCluster({ spareStores: FIRST_STORES, firstCli: cli }, async (cluster, connect) => {
    const callers = new Callers(connect(1), CALLERS, load, Math.random);
    const results: Measurement[] = [];
    try {
      for (const from of [0, FIRST_STORES]) {
        const stores = cluster.stores.slice(from, from + FIRST_STORES);
        for (const store of stores) if (!store.running) await store.start(cli);
        for (const [i, store] of stores.entries())
          addToGroup(groups[from + i]!, store.pid()!, threadOnly);
        await watch(cluster, callers, from === 0 ? seconds / 2 : seconds);
        for (const group of groups) setQuota(group, 100 * availableParallelism());
        await sleep(WARM_UP_MS);
        for (const group of groups) setQuota(group, percent);
        results.push(await measureFor(cluster, callers, MEASURED_SECONDS));
      }
    } finally {
      await callers.stop();
    }
    return results;
  });
}

/** Creates a control group of version 1 or 2, which is removed when this process ends. */
export function createGroup({ cgroup, percent, threadOnly }: Growth): string {
  if (threadOnly === true && !existsSync(join(cgroup, "tasks")))
    throw new Error("--thread-only needs a control group of version 1");
  const group = mkdtempSync(join(cgroup, "rutile-scaling-"));
  process.once("exit", () => removeGroup(group));
  setQuota(group, percent);
  return group;
}

function addToGroup(group: string, pid: number, threadOnly: boolean): void {
  if (threadOnly) writeFileSync(join(group, "tasks"), basename(engineThread(pid)));
  else writeFileSync(join(group, "cgroup.procs"), String(pid));
}

function setQuota(group: string, percent: number): void {
  const quotaUs = (PERIOD_US * percent) / 100;
  const unified = join(group, "cpu.max");
  const legacy = join(group, "cpu.cfs_quota_us");
  if (existsSync(unified)) writeFileSync(unified, `${quotaUs} ${PERIOD_US}`);
  else if (existsSync(legacy)) writeFileSync(legacy, String(quotaUs));
  else
    throw new Error(`${dirname(group)} is no control group whose children have the controller cpu`);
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

async function watch(cluster: Cluster, callers: Callers, seconds: number): Promise<void> {
  for (
    let elapsed = INTERVAL_SECONDS;
    elapsed < seconds + INTERVAL_SECONDS;
    elapsed += INTERVAL_SECONDS
  ) {
    const last = await measureFor(cluster, callers, INTERVAL_SECONDS);
    const { length: regions } = await cluster.pds[0]!.regionStarts();
    console.log(
      `${last.storeUs.length} stores, ${elapsed} s: ${Math.round(last.rate)} a second in ${regions} regions; ` +
        `the busiest store has ${imbalanceOf(last).toFixed(2)} times the mean; ${last.failed} calls failed`,
    );
  }
}
