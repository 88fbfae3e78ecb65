/** The systems that `cluster` compares, behind one interface. */
import { join } from "node:path";
import type { Key } from "../../engine/base/bytes.ts";
import { startEtcd } from "./etcd.ts";
import type { CpuGroups, Target } from "./loadgen.ts";
import { startCluster } from "./rutile.ts";
import { spreadRegions } from "./spread.ts";

/** A started system as the rounds see it. */
export interface System {
  target(): Promise<Target>;
  cpu(): CpuGroups;
  /** Returns the servers that keep the data. */
  servers(): readonly number[];
  /** Returns the data directory of each of those servers. */
  directories(): readonly string[];
  restart(): Promise<void>;
  stop(): Promise<void>;
}

export async function etcd(binary: string, directory: string): Promise<System> {
  const cluster = await startEtcd(binary, directory);
  return {
    target: async () => ({ system: "etcd", endpoints: await cluster.leader() }),
    cpu: () => ({ stores: cluster.pids }),
    servers: () => cluster.pids,
    directories: () => cluster.directories,
    restart: () => cluster.restart(),
    stop: () => cluster.stop(),
  };
}

export async function rutile(
  directory: string,
  borders: readonly Key[],
  memory: number | undefined,
  shared: string = "",
): Promise<System> {
  const limit = memory === undefined ? "" : `memory-usage-limit = "${memory}MB"\n`;
  const config = { storeConfig: limit + shared, pdConfig: shared };
  const cluster = await startCluster({ directory, pds: 1, stores: 3, ...config });
  await spreadRegions(cluster, borders).catch(async (error: unknown) => {
    await cluster.stop();
    throw error;
  });
  const nodes = [...cluster.pds, ...cluster.stores];
  const pids = (of: typeof nodes): number[] => of.flatMap((node) => node.pid() ?? []);
  return {
    target: () => Promise.resolve({ system: "rutile", endpoints: cluster.endpoints }),
    cpu: () => ({ stores: pids([...cluster.stores]), pd: pids([...cluster.pds]) }),
    servers: () => pids([...cluster.stores]),
    directories: () => cluster.stores.map(({ name: store }) => join(directory, store)),
    restart: async () => {
      await Promise.all(cluster.stores.map((store) => store.stop()));
      await Promise.all(cluster.stores.map((store) => store.start()));
    },
    stop: () => cluster.stop(),
  };
}
