/** The two sides of a comparison through TiDB: one on Rutile, and one on TiDB's own unistore. */
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type { Connection } from "mysql2/promise";
import { cpuSeconds } from "../cluster/cpu.ts";
import { startCluster } from "../cluster/rutile.ts";
import { connect, startTidb } from "../cluster/tidb.ts";

export interface Side {
  readonly port: number;
  /** TiDB first, then PD and the stores. */
  readonly pids: readonly number[];
  readonly connections: readonly Connection[];
}

export interface SidesPlan {
  readonly binary: string;
  readonly stores: number;
  readonly connections: number;
  /** TiDB's configuration file, as its text. */
  readonly config: string;
}

/** Starts both sides, Rutile first, and removes them when `use` has ended. */
export async function withSides(
  { binary, stores, connections: count, config }: SidesPlan,
  use: (sides: readonly Side[]) => Promise<void>,
): Promise<void> {
  const directory = mkdtempSync(join(tmpdir(), "rutile-bench-sql-"));
  const cleanups: (() => unknown)[] = [() => rmSync(directory, { recursive: true, force: true })];
  const start = async (
    name: string,
    others: readonly number[],
    store: { endpoints?: string },
  ): Promise<Side> => {
    const tidb = await startTidb({ binary, directory: join(directory, name), config, ...store });
    cleanups.push(() => tidb.stop());
    const connections = await Promise.all(Array.from({ length: count }, () => connect(tidb)));
    cleanups.push(() => connections.forEach((connection) => connection.destroy()));
    return { port: tidb.port, pids: [tidb.pid, ...others], connections };
  };
  try {
    const cluster = await startCluster({ directory, pds: 1, stores });
    cleanups.push(() => cluster.stop());
    const pids = [...cluster.pds, ...cluster.stores].map((node) => node.pid()!);
    await use([
      await start("tidb", pids, { endpoints: cluster.endpoints }),
      await start("unistore", [], {}),
    ]);
  } finally {
    for (const cleanup of cleanups.reverse()) await cleanup();
  }
}

export const totalCpuSeconds = (pids: readonly number[]): number =>
  pids.reduce((sum, pid) => sum + cpuSeconds(pid), 0);
