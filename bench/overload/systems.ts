/** The clusters that `overload` compares, filled with rows and confined to one core. */
import { fileURLToPath } from "node:url";
import { moduleOf } from "../released.ts";
import { setTimeout as sleep } from "node:timers/promises";
import { Key } from "../../engine/base/bytes.ts";
import { encodeKey } from "../../engine/mvcc/keys.ts";
import { cpuSeconds } from "../cluster/cpu.ts";
import { startEtcd } from "../cluster/etcd.ts";
import { waitFor } from "../cluster/processes.ts";
import { startCluster } from "../cluster/rutile.ts";
import { splitBatch } from "../cluster/split.ts";
import { rangeStarts, spreadRegions } from "../cluster/spread.ts";
import { pidsOf } from "../size/usage.ts";
import { scratchDirectory } from "../txn/scratch.ts";
import { connect } from "./clients.ts";
import { clientCores, pin, serverCore } from "./cores.ts";
import { LONG_DEADLINE_MS } from "./generator.ts";
import { keyOf, PREFIXES, type Target } from "./protocol.ts";

export interface Product {
  readonly type: "rutile" | "etcd";
  readonly name: string;
  /** The path of Rutile's `cli.js`, or of etcd's binary. */
  readonly path: string;
  /** Further settings of the stores, as TOML. */
  readonly settings?: string;
}

export interface System {
  readonly product: Product;
  /** The processes that keep the data. */
  readonly pids: readonly number[];
  target(): Promise<Target>;
  stop(): Promise<void>;
}

interface Plan {
  readonly directory: string;
  readonly rows: number;
  /** etcd always has three members. */
  readonly stores: number;
}

const REGIONS = 12;
const ROWS_AT_ONCE = 500;
const IDLE = { share: 0.2, seconds: 0.5, withinMs: 300_000 };

export async function withSystem(
  product: Product,
  plan: Plan,
  body: (system: System) => Promise<void>,
): Promise<void> {
  const scratch = scratchDirectory(plan.directory, "bench-overload-");
  const start = product.type === "etcd" ? etcdSystem : rutileSystem;
  const system = await start(product, { ...plan, directory: scratch.path });
  try {
    await fill(await system.target());
    pin(serverCore(), system.pids);
    await body(system);
  } finally {
    await system.stop();
    scratch.remove();
  }
}

/** Waits until the servers have finished what the last window has left. */
export function untilIdle({ pids }: System): Promise<void> {
  const used = (): number => pids.reduce((sum, pid) => sum + cpuSeconds(pid), 0);
  return waitFor("the servers are idle", IDLE.withinMs, async () => {
    const before = used();
    await sleep(1000 * IDLE.seconds);
    return used() - before < IDLE.share * IDLE.seconds;
  });
}

async function rutileSystem(product: Product, { directory, rows, stores }: Plan): Promise<System> {
  const storeConfig = `memory-usage-limit = "2GiB"\n${product.settings ?? ""}`;
  const firstCli = product.path;
  const cluster = await startCluster({ directory, pds: 1, stores, firstCli, storeConfig });
  const starts = [PREFIXES.rows, ...rangeStarts(rows, REGIONS).map(keyOf), PREFIXES.jobs];
  const borders = starts.map((key) => encodeKey(Key(key)));
  await (stores === 1 ? splitBatch : spreadRegions)(cluster, borders);
  pin(clientCores(), cluster.pds.flatMap(pidsOf));
  const library = fileURLToPath(moduleOf(firstCli, "client"));
  return {
    product,
    get pids() {
      return cluster.stores.flatMap(pidsOf);
    },
    target: () => Promise.resolve({ endpoints: cluster.endpoints, library, rows }),
    stop: () => cluster.stop(),
  };
}

async function etcdSystem(product: Product, { directory, rows }: Plan): Promise<System> {
  const members = await startEtcd(product.path, directory);
  return {
    product,
    pids: members.pids,
    target: async () => ({ endpoints: await members.leader(), rows }),
    stop: () => members.stop(),
  };
}

async function fill(target: Target): Promise<void> {
  const client = await connect(target);
  try {
    for (let from = 0; from < target.rows; from += ROWS_AT_ONCE) {
      const length = Math.min(ROWS_AT_ONCE, target.rows - from);
      const keys = Array.from({ length }, (_, i) => keyOf(from + i));
      await client.write(keys, LONG_DEADLINE_MS);
    }
  } finally {
    client.close();
  }
}
