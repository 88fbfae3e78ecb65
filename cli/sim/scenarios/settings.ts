/**
 * Reads a deployment's TOML files with the servers' own parser and checks, and names the keys that
 * the simulator cannot honour.
 */
import { resolve } from "node:path";
import { DEFAULT_BASE } from "../../../engine/store/defaults.ts";
import { loadFile, type Schema, type Values } from "../../../server/config/file.ts";
import { PD_SCHEMA, type PdFile, pdSettings } from "../../../server/config/pd.ts";
import { storeProblem, storeSettings } from "../../../server/config/store.ts";
import { TIKV_SCHEMA } from "../../../server/config/tikv-schema.ts";
import { PD_UPSTREAM, TIKV_UPSTREAM, type Upstream } from "../../../server/config/upstream.ts";
import type { Deployment } from "../../../sim/cluster/deployment.ts";
import type { DeploymentPlan } from "../../../sim/frontends/custom/read-deployment.ts";

type Settings = Pick<Deployment, "store" | "placement" | "warnings">;

/** The keys that are not simulated, by the reason. A key has the first reason that matches it. */
const NOT_SIMULATED: readonly (readonly [keys: RegExp, reason: string])[] = [
  [/^server\.labels$/, "labels come from cluster.zones and cluster.hosts"],
  [/^security\./, "simulated nodes have no TLS, permissions or encryption"],
  [
    /^(name|join|initial-cluster|pd\.endpoints|pd-server\.reaches-stores)$|(addr|-urls|data-dir)$/,
    "simulated nodes have their own addresses and disks",
  ],
  [/^(log[.-]|slow-log-)/, "simulated nodes log to the run's report"],
  [
    /^(memory-usage-limit|raftstore\.capacity|storage\.(block-cache\.|reserve-space))|write-buffer-size$/,
    "simulated nodes have fixed memory and disk space",
  ],
  [
    /^(storage\.api-version|keyspace\.|max-feature-level)/,
    "the cluster has API version 1 and the latest feature level",
  ],
  [
    /^(gc\.(enable|life-time|run-interval)$|backup\.|import\.|coprocessor-v2\.)/,
    "the run has no collector of old versions, backups, imports or plugin workers",
  ],
  [/^server\.(enable-overload-control|assumed-deadline)$/, "the run has no admission control"],
];

/** A server derives these from its machine, on which a seed's run must not depend. */
const MEMORY = {
  "memory-usage-limit": DEFAULT_BASE.memoryBytes,
  "storage.block-cache.capacity": DEFAULT_BASE.cacheBytes,
  "rocksdb.defaultcf.write-buffer-size": DEFAULT_BASE.memtableBytes,
};
const NAMED_KEYS = 12;
/** It is honoured, but is a long timer of a store, whose clock stands still during a skip. */
const PEER_DOWN = "raftstore.max-peer-down-duration";

/** The files' paths are relative to `directory`. An error has one line for each problem. */
export function loadSettings(plan: DeploymentPlan, directory: string): Settings {
  const { config } = plan;
  const store = read(config.store, directory, TIKV_SCHEMA, TIKV_UPSTREAM);
  const pd = read(config.pd, directory, PD_SCHEMA, PD_UPSTREAM);
  const problem = storeProblem(store.values);
  if (problem !== undefined) throw new Error(inFile(config.store, problem));
  const made = pdSettings({}, withDefaults(plan, pd.honoured), { seed: 0, clusterIdSeed: 0n });
  if (!made.ok) throw new Error(inFile(config.pd, made.detail));
  const skipped =
    store.values[PEER_DOWN] === undefined
      ? []
      : [`${config.store}: ${PEER_DOWN} does not count the quiet time that a run skips`];
  return {
    store: storeSettings({ ...store.honoured, ...MEMORY }),
    placement: made.value.placement,
    warnings: [...store.warnings, ...skipped, ...pd.warnings],
  };
}

/** Without a file, PD is configured as the manual advises for this layout. */
function withDefaults({ config, replicas, stores }: DeploymentPlan, file: PdFile): PdFile {
  const key = "replication.max-replicas";
  if (replicas !== undefined && (file[key] ?? replicas) !== replicas)
    throw new Error(
      `cluster.replicas is ${replicas}, but ${config.pd} sets ${file[key]}; remove one`,
    );
  if (config.pd !== undefined) return replicas === undefined ? file : { ...file, [key]: replicas };
  const hosts = new Set(stores.flatMap(({ host, isSpare }) => (isSpare ? [] : host)));
  return {
    [key]: replicas ?? Math.min(3, hosts.size),
    "replication.location-labels": stores[0]!.zone === undefined ? [] : ["zone", "host"],
  };
}

function read<const S extends Schema>(
  path: string | undefined,
  directory: string,
  schema: S,
  upstream: Upstream,
): { values: Values<S>; honoured: Values<S>; warnings: readonly string[] } {
  if (path === undefined) return { values: {}, honoured: {}, warnings: [] };
  const file = resolve(directory, path);
  const loaded = loadFile(file, schema, upstream);
  if (!loaded.ok) throw new Error(loaded.detail.replaceAll(`${file}:`, () => `${path}:`));
  const { values, ignored } = loaded;
  const reasonOf = (key: string): string | undefined =>
    NOT_SIMULATED.find(([keys]) => keys.test(key))?.[1];
  const warnings = [...Map.groupBy(Object.keys(values), reasonOf)].flatMap(([reason, keys]) =>
    reason === undefined ? [] : `${path}: not simulated, because ${reason}: ${keys.join(", ")}`,
  );
  if (ignored.length > 0) {
    const more = ignored.length - NAMED_KEYS;
    const rest = more > 0 ? `, and ${more} more that --config-check of the server lists` : "";
    const keys = ignored.slice(0, NAMED_KEYS).join(", ");
    warnings.push(`${path}: without effect, as on a real server: ${keys}${rest}`);
  }
  const honoured = Object.entries(values).filter(([key]) => reasonOf(key) === undefined);
  return { values, honoured: Object.fromEntries(honoured) as Values<S>, warnings };
}

const inFile = (path: string | undefined, problems: string): string =>
  problems.replaceAll(/^/gm, () => `${path ?? "cluster"}: `);
