/** The systems that `cluster` and `ycsb` compare, behind one interface. */
import { readFileSync, writeFileSync } from "node:fs";
import { basename, join } from "node:path";
import type { Key } from "../../engine/base/bytes.ts";
import { startEtcd } from "./etcd.ts";
import type { CpuGroups, Target } from "./loadgen.ts";
import { freePorts } from "./ports.ts";
import { flags, type ServerProcess, startProcess, waitFor } from "./processes.ts";
import { startCluster } from "./rutile.ts";
import { spreadRegions } from "./spread.ts";

/** A started system as the rounds see it. */
export interface System {
  target(): Promise<Target>;
  cpu(): CpuGroups;
  /** Those that keep the data. */
  servers(): readonly number[];
  /** Where each of them keeps them. */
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

/** Three processes of `bench/cluster/dragonboat`, with a Raft group for each region. */
export async function dragonboat(
  binary: string,
  directory: string,
  borders: readonly Key[],
): Promise<System> {
  const addresses = (await freePorts(6)).map((port) => `127.0.0.1:${port}`);
  const [raft, clients] = [addresses.slice(0, 3).join(","), addresses.slice(3).join(",")];
  const directories = [1, 2, 3].map((id) => join(directory, `dragonboat${id}`));
  let members: { process: ServerProcess; log: string }[] = [];
  const stop = async (): Promise<void> => {
    await Promise.all(members.map(({ process }) => process.stop()));
  };
  const start = async (): Promise<void> => {
    members = directories.map((own, i) => {
      const args = flags({
        id: `${i + 1}`,
        directory: own,
        raft,
        clients,
        borders: borders.join(" "),
      });
      const log = `${own}.log`;
      writeFileSync(log, "");
      return { process: startProcess({ name: basename(own), file: binary, args, log }), log };
    });
    const serve = (): Promise<boolean> =>
      Promise.resolve(members.every(({ log }) => readFileSync(log, "utf8").includes("serving")));
    await waitFor("every group of Dragonboat has a leader", 600_000, serve, members);
  };
  await start();
  const pids = (): number[] => members.map(({ process }) => process.pid);
  return {
    target: () => Promise.resolve({ system: "dragonboat", endpoints: clients }),
    cpu: () => ({ stores: pids() }),
    servers: pids,
    directories: () => directories,
    restart: () => stop().then(start),
    stop,
  };
}
