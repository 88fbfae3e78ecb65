/** One store and one placement driver on loopback, of TiKV or of Rutile. */
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type { TikvPrograms } from "../../../bench/cluster/node.ts";
import { Nodes } from "../../../bench/cluster/nodes.ts";
import { tail } from "../../../bench/cluster/processes.ts";
import type { PdFile } from "../../../server/config/pd.ts";
import type { TikvFile } from "../../../server/config/tikv.ts";
import { startSmallCluster } from "../server/small-cluster.ts";

export interface System {
  readonly name: "TiKV" | "Rutile";
  /** As `host:port`. */
  readonly pd: string;
  /** Throws if one of its processes has ended. */
  assertRunning(): void;
  stop(): Promise<void>;
}

/** The settings that both systems get. */
export interface Settings {
  readonly store?: TikvFile;
  readonly pd?: PdFile;
}

/** A step ends each wait for a lock, and no feed waits long for a resolved timestamp. */
const DURATIONS_MS = {
  "pessimistic-txn.wait-for-lock-timeout": 20_000,
  "cdc.min-ts-interval": 200,
  "raftstore.pd-store-heartbeat-tick-interval": 1000,
} as const;

const TIKV_STORE = {
  ...Object.fromEntries(Object.entries(DURATIONS_MS).map(([name, ms]) => [name, `${ms}ms`])),
  "storage.reserve-space": "0",
  "storage.block-cache.capacity": "256MB",
  "raftstore.capacity": "1GB",
  "rocksdb.max-open-files": 2000,
  "raftdb.max-open-files": 500,
};

const TIKV_PD = { "dashboard.enable-telemetry": false };

/** PD would split the first region at the bounds of its default keyspace, at no certain time. */
const NO_PATROL = { "schedule.patrol-region-interval": "1h" };

/** A pipelined lock is acknowledged before reads can see it, so their replies would vary. */
const BOTH_STORES: TikvFile = { "pessimistic-txn.pipelined": false };
const BOTH_PD: PdFile = { "replication.max-replicas": 1 };

export async function startRutile(settings: Settings): Promise<System> {
  const cluster = await startSmallCluster({
    tikv: { ...DURATIONS_MS, ...BOTH_STORES, ...settings.store },
    // TiKV collects garbage only when a client asks for it.
    pd: { ...BOTH_PD, "gc.enable": false, ...settings.pd },
  });
  return { name: "Rutile", pd: cluster.pd, assertRunning: () => {}, stop: () => cluster.stop() };
}

export async function startTikv(programs: TikvPrograms, settings: Settings): Promise<System> {
  const nodes = new Nodes(mkdtempSync(join(tmpdir(), "rutile-tikv-")));
  const stop = async (): Promise<void> => {
    await Promise.all(nodes.all.map((node) => node.kill()));
    rmSync(nodes.directory, { recursive: true });
  };
  const assertRunning = (): void => {
    const ended = nodes.all.find((node) => !node.running);
    if (ended) throw new Error(`${ended.name} has ended:\n${tail(ended.log, 1).slice(0, 300)}`);
  };
  try {
    const pd = await nodes.member(
      "pd0",
      tomlOf({
        ...TIKV_PD,
        ...(settings.store?.["storage.api-version"] === 2 ? {} : NO_PATROL),
        ...BOTH_PD,
        ...settings.pd,
      }),
    );
    await pd.start(programs);
    const store = await nodes.store(
      "tikv-server",
      [pd],
      tomlOf({ ...TIKV_STORE, ...BOTH_STORES, ...settings.store }),
    );
    await store.start(programs);
    return { name: "TiKV", pd: pd.address, assertRunning, stop };
  } catch (error) {
    await stop();
    throw error;
  }
}

/** PD's parser takes no dotted keys, so each setting goes below the header of its section. */
function tomlOf(settings: object): string {
  const sections = Map.groupBy(Object.entries(settings), ([name]) => name.replace(/\.[^.]*$/, ""));
  return [...sections]
    .sort(([a], [b]) => (a < b ? -1 : 1))
    .flatMap(([section, entries]) => [
      `[${section}]`,
      ...entries.map(
        ([name, value]) => `${name.slice(section.length + 1)} = ${JSON.stringify(value)}`,
      ),
    ])
    .join("\n");
}
