/** The databases of `features`: where an application finds them, and which servers they have. */
import { mkdirSync } from "node:fs";
import { startEtcd } from "./etcd-servers.ts";
import { startCluster } from "../cluster/rutile.ts";
import { startPostgres } from "./postgres-server.ts";
import type { Group } from "./groups.ts";
import { CLUSTERS, type Mode } from "./step.ts";
import { cliOf, POSTGRES_CONNECTIONS, type Target } from "./target.ts";

export interface Database {
  readonly target: Target;
  readonly pids: readonly number[];
  readonly stop: () => Promise<void>;
}

export interface System {
  readonly name: string;
  /** Makes an empty database. The directory does not exist yet. */
  readonly start: (directory: string) => Promise<Database>;
}

export interface Programs {
  /** The directory of PostgreSQL's programs. */
  readonly postgres: string;
  readonly etcd: string;
}

const withoutServers = (target: Target): Promise<Database> =>
  Promise.resolve({ target, pids: [], stop: () => Promise.resolve() });

const replicasOf = (mode: Mode): 1 | 3 => (mode === "three-stores" ? 3 : 1);

export const rutileSystem = (name: string, checkout: string, mode: Mode): System => ({
  name,
  async start(directory) {
    if (!CLUSTERS.includes(mode))
      return withoutServers({ type: "embedded", checkout, directory, shared: mode === "shared" });
    mkdirSync(directory);
    const plan = { directory, pds: 1, stores: replicasOf(mode) } as const;
    const cluster = await startCluster({ ...plan, firstCli: cliOf(checkout) });
    const nodes = [...cluster.stores, ...cluster.pds];
    return {
      target: { type: "cluster", checkout, endpoints: cluster.endpoints },
      pids: nodes.map((node) => node.pid()!),
      // The data is not needed, and a store that is asked to stop first hands over its leaders.
      stop: async () => {
        await Promise.all(nodes.map((node) => node.kill()));
      },
    };
  },
});

export function peerSystem(group: Group, mode: Mode, programs: Programs): System {
  if (group === "keys") return etcdSystem(programs.etcd, replicasOf(mode));
  if (CLUSTERS.includes(mode)) return postgresSystem(programs.postgres);
  return {
    name: group === "starts" ? "Node.js" : "SQLite",
    start: (directory) => withoutServers({ type: "sqlite", directory, shared: mode === "shared" }),
  };
}

const etcdSystem = (binary: string, members: 1 | 3): System => ({
  name: "etcd",
  async start(directory) {
    const etcd = await startEtcd(binary, directory, members);
    const target = { type: "etcd", address: await etcd.leader() } as const;
    return { target, pids: etcd.pids, stop: () => etcd.stop() };
  },
});

const postgresSystem = (bin: string): System => ({
  name: "PostgreSQL",
  async start(directory) {
    mkdirSync(directory);
    // The application and a reader each have a pool.
    const server = await startPostgres(bin, directory, 2 * POSTGRES_CONNECTIONS);
    const target = { type: "postgres", bin, connection: server.connection } as const;
    return { target, pids: [server.pid], stop: () => server.stop() };
  },
});
