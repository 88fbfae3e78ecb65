/** How the two nodes of an embedded database differ from servers with default settings. */
import { randomBytes, randomInt } from "node:crypto";
import { type CollectionPlan, DEFAULT_PLAN } from "../client/core/gc/collector.ts";
import { DEFAULT_CONFIG, type PlacementConfig } from "../engine/placement/config.ts";
import type { StoreConfig } from "../engine/store/types.ts";
import { DEFAULT_NAME, memberId } from "../server/config/member-id.ts";
import { storeSettings } from "../server/config/store.ts";
import { MEMORY_DISK_BYTES } from "../runtime/files/memory-disk.ts";

/**
 * The catalog keeps it until a server registers the store's real address. It is not a valid
 * address, so that no client connects to it meanwhile.
 */
export const NO_ADDRESS = "embedded:none";

/** A group's only voter campaigns one heartbeat interval after its start, and sends none. */
const HEARTBEAT_MS = 1;

/** The default would be more than a small machine or container has. */
const MEMORY_RESERVE_BYTES = Math.min(64 << 20, Math.floor(MEMORY_DISK_BYTES / 4));

export function memberConfig(inMemory: boolean): PlacementConfig {
  // A member's id is a digest of its name, so `pd-server` needs no flag to adopt the directory.
  const id = memberId(DEFAULT_NAME);
  return {
    ...DEFAULT_CONFIG,
    id,
    members: [{ id, name: DEFAULT_NAME, peerUrls: [NO_ADDRESS], clientUrls: [NO_ADDRESS] }],
    seed: randomInt(2 ** 32),
    clusterIdSeed: randomBytes(8).readBigUInt64BE(),
    raft: { ...DEFAULT_CONFIG.raft, heartbeatMs: HEARTBEAT_MS },
    // A start reads the whole log.
    storage: { ...DEFAULT_CONFIG.storage, segmentBytes: 64 << 10 },
    maxReplicas: 1,
    allowsFakeClock: inMemory,
    // Releases up to 0.13.0 saved the first window of a database without its length.
    hasFixedWindow: true,
    isEmbedded: true,
  };
}

export function storeConfig(
  directory: string | undefined,
  memoryBytes: number,
  gcMs: number,
): StoreConfig {
  const settings = storeSettings({
    "memory-usage-limit": memoryBytes,
    // The application's heap is not part of this limit.
    "storage.block-cache.capacity": Math.floor((memoryBytes * 3) / 8),
    // A start reads the whole log, and applies what was not flushed.
    "rocksdb.defaultcf.write-buffer-size": Math.min(4 << 20, Math.floor(memoryBytes / 16)),
    "raft-engine.purge-threshold": 4 << 20,
    "raft-engine.target-file-size": 512 << 10,
    "raftstore.raft-log-gc-count-limit": 1,
    // A watch waits for the resolved timestamp, which costs no message here.
    "cdc.min-ts-interval": 50,
    // There is no other replica to repair from.
    "storage.verify-interval": 0,
    // There is no other store to take a part of the load.
    "split.qps-threshold": 0,
    "split.byte-threshold": 0,
    ...(directory === undefined && { "storage.reserve-space": MEMORY_RESERVE_BYTES }),
  });
  const { region, collection } = settings;
  return {
    ...settings,
    region: { ...region, raft: { ...region.raft, heartbeatMs: HEARTBEAT_MS } },
    // No client of this store caches the safe point.
    collection: { ...collection, pollMs: Math.min(collection.pollMs, gcMs), graceMs: 0 },
    address: NO_ADDRESS,
    statusAddress: "",
    labels: [],
    capacityBytes: directory === undefined ? MEMORY_DISK_BYTES : 0,
    seed: randomInt(2 ** 32),
  };
}

/**
 * For a store that writes to memory only. It does not compact, which would copy its tables there,
 * so it must not wait for compactions either.
 */
export function readOnlyStoreConfig(memoryBytes: number, gcMs: number): StoreConfig {
  const config = storeConfig(undefined, memoryBytes, gcMs);
  const { storage, throttle } = config;
  const never = Number.MAX_SAFE_INTEGER;
  const [soft, hard] = [never - 1, never];
  return {
    ...config,
    storage: { ...storage, lsm: { ...storage.lsm, compactions: 0 } },
    throttle: {
      ...throttle,
      softTables: soft,
      hardTables: hard,
      softDebtBytes: soft,
      hardDebtBytes: hard,
    },
    capacityBytes: never,
  };
}

export const collectionPlan = (lifeTimeMs: number): CollectionPlan => ({
  ...DEFAULT_PLAN,
  lifeTimeMs,
  intervalMs: Math.min(lifeTimeMs, DEFAULT_PLAN.intervalMs),
});
