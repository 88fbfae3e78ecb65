/**
 * Turns the configuration file of `tikv-server` into the engine's settings for a store, and checks
 * that the file's values are within their bounds and agree with each other.
 */
import { LEASE_PERCENT } from "../../engine/raft/promise.ts";
import {
  DEFAULT_STORE,
  defaultStoreSettings,
  type StoreSettings,
} from "../../engine/store/defaults.ts";
import { allProblems, boundsProblems, CHECKED_WHEN_ON } from "./bounds.ts";
import { lsmProblem, lsmSettings } from "./lsm.ts";
import { memoryShares } from "../../runtime/memory.ts";
import { splitProblem, splitSettings } from "./split.ts";
import { defaultsOf, withFields } from "./setting.ts";
import { TIKV_SETTINGS, type TikvFile } from "./tikv-schema.ts";

/**
 * The version of TiKV that a store reports to PD. Clients choose the features that they use by it.
 */
export const TIKV_VERSION: string = DEFAULT_STORE.version;

const DEFAULTS = defaultsOf(TIKV_SETTINGS);

/** The default length of a Raft tick. The file gives Raft's timeouts in ticks, as TiKV's does. */
export const DEFAULT_TICK_MS: number = DEFAULTS["raftstore.raft-base-tick-interval"];
const DEFAULT_HEARTBEAT_TICKS = DEFAULT_STORE.region.raft.heartbeatMs / DEFAULT_TICK_MS;
const DEFAULT_ELECTION_TICKS = DEFAULT_STORE.region.raft.electionMs / DEFAULT_TICK_MS;

/**
 * `BASIC_KEYS`, `LSM_KEYS` and `OTHER_KEYS` are prefixes of keys. They decide the order in which an
 * error message lists the keys that are out of bounds. The last prefix is empty and matches every
 * key, so a new key needs no entry.
 */
const BASIC_KEYS = [
  "storage.api-version",
  "memory-usage-limit",
  "rocksdb.defaultcf.write-buffer-size",
  "storage.",
  "raftstore.raft-",
  "raftstore.max-",
  "raftstore.region-",
  "cdc.",
  "raft-engine.",
];
const LSM_KEYS = ["rocksdb.max-background-jobs", "rocksdb.defaultcf.", "rocksdb."];
const OTHER_KEYS = ["split.", "raftstore.", "coprocessor-v2.", "backup.num-threads", "import.", ""];

/**
 * Returns an error message with one line for each problem of the file, or undefined if it has none.
 */
export function storeProblem(file: TikvFile): string | undefined {
  const groups = [CHECKED_WHEN_ON, BASIC_KEYS, LSM_KEYS, OTHER_KEYS];
  // The first group is left out, because the modules of permissions and encryption check its keys.
  const [, basic, lsm, others] = boundsProblems(file, TIKV_SETTINGS, groups);
  const settings = storeSettings(file);
  return allProblems([
    // Settings are compared with each other only if all basic keys are within their bounds.
    basic ?? consistencyProblem(file, settings),
    lsmProblem(file, lsm),
    splitProblem(settings.split),
    others,
  ]);
}

/** Returns a message about the first settings that conflict with each other, if any do. */
function consistencyProblem(file: TikvFile, settings: StoreSettings): string | undefined {
  const { region, throttle, maxTs } = settings;
  if (file["storage.api-version"] === 2 && file["storage.enable-ttl"] === false) {
    return "storage.enable-ttl must be true when storage.api-version is 2";
  }
  if (region.raft.electionMs < 2 * region.raft.heartbeatMs) {
    return "raftstore.raft-election-timeout-ticks must be at least twice raftstore.raft-heartbeat-ticks";
  }
  const { limit, cache, memtable } = memoryShares(file);
  if (file["memory-usage-limit"] !== undefined && limit < cache + 5 * memtable) {
    return "memory-usage-limit must hold storage.block-cache.capacity and five of rocksdb.defaultcf.write-buffer-size";
  }
  const { softDebtBytes, hardDebtBytes } = throttle;
  if (hardDebtBytes <= softDebtBytes) {
    return `storage.flow-control.hard-pending-compaction-bytes-limit (${hardDebtBytes}) must be greater than storage.flow-control.soft-pending-compaction-bytes-limit (${softDebtBytes})`;
  }
  const lease = file["raftstore.raft-store-max-leader-lease"];
  if (lease !== undefined && lease * 100 > region.raft.electionMs * LEASE_PERCENT) {
    return `raftstore.raft-store-max-leader-lease must be at most ${LEASE_PERCENT}% of the election timeout`;
  }
  const locks = file["pessimistic-txn.in-memory-peer-size-limit"] ?? 0;
  if (locks > region.maxEntryBytes) {
    return "pessimistic-txn.in-memory-peer-size-limit must be at most raftstore.raft-entry-max-size: the locks are handed over in one entry";
  }
  if (maxTs.driftMs <= maxTs.syncMs) {
    return "storage.max-ts.max-drift must be greater than storage.max-ts.cache-sync-interval";
  }
  return undefined;
}

/**
 * Computes a store's settings from the file. A key whose declaration names a `field` sets that
 * field directly. The fields that depend on several keys, or that have another unit than their key,
 * are set here.
 */
export function storeSettings(file: TikvFile): StoreSettings {
  const tickMs = file["raftstore.raft-base-tick-interval"] ?? DEFAULT_TICK_MS;
  const { limit: memoryBytes, cache: cacheBytes, memtable: memtableBytes } = memoryShares(file);
  const defaults = defaultStoreSettings({
    memoryBytes,
    cacheBytes,
    memtableBytes,
    freezeLogBytes: file["raft-engine.purge-threshold"] ?? DEFAULT_STORE.freezeLogBytes,
    electionMs: tickMs * (file["raftstore.raft-election-timeout-ticks"] ?? DEFAULT_ELECTION_TICKS),
  });
  const settings = withFields(defaults, TIKV_SETTINGS, file);
  const { load, throttle, pessimistic, region, storage } = settings;
  const values = { ...DEFAULTS, ...file };
  const heartbeatTicks = file["raftstore.raft-heartbeat-ticks"] ?? DEFAULT_HEARTBEAT_TICKS;
  // The file sets only the number of tables in level 0 at which writes slow down. The number at
  // which they stop keeps its default ratio to that one.
  const hardRatio = defaults.throttle.hardTables / defaults.throttle.softTables;
  return {
    ...settings,
    tickMs: Math.min(settings.tickMs, tickMs),
    resolveMs: values["resolved-ts.enable"] ? settings.resolveMs : 0,
    split: splitSettings(file, settings.split),
    load: { ...load, detectMs: (file["split.detect-times"] ?? load.detectMs / 1000) * 1000 },
    throttle: { ...throttle, hardTables: throttle.softTables * hardRatio },
    // As in TiKV, in-memory locks need pipelining, so `pipelined = false` makes locks durable.
    pessimistic: { ...pessimistic, inMemory: pessimistic.pipelined && pessimistic.inMemory },
    hibernation: values["raftstore.hibernate-regions"] ? settings.hibernation : undefined,
    region: {
      ...region,
      raft: { ...region.raft, heartbeatMs: tickMs * heartbeatTicks },
      raw: values["storage.api-version"] === 2 ? { ttlEnabled: true, apiV2: true } : region.raw,
    },
    storage: { ...storage, lsm: lsmSettings(file, storage.lsm, memtableBytes) },
  };
}
