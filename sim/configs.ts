/**
 * The settings of simulated servers: a real node's defaults, as far as the seed has not drawn
 * others.
 */
import type { PeerId } from "../engine/base/ids.ts";
import type { PlacementConfig } from "../engine/placement/config.ts";
import type { Member } from "../engine/placement/types.ts";
import type { SharedConfig } from "../engine/raft/config.ts";
import type { StorageConfig } from "../engine/storage/types.ts";
import type { StoreConfig } from "../engine/store/types.ts";
import type { Knobs } from "./knobs.ts";
import { DEFAULT_CONFIG } from "../engine/placement/config.ts";
import { allows } from "../engine/base/features.ts";
import { DEFAULT_SCHEDULERS } from "../engine/placement/policy/policy.ts";
import { MAX_STORE_LIMIT } from "../engine/placement/policy/settings.ts";
import { DEFAULT_LOAD } from "../engine/store/load/state.ts";

/** Where everything is frozen eagerly: what an entry or two take. */
const EAGER_BYTES = 300;

/** In how many racks the servers stand, the n-th store and the n-th placement member in rack n. */
export const RACKS = 3;

/** The label that says in which. */
export const RACK = "rack";

const rackOf = (i: number): { readonly key: string; readonly value: string } => ({
  key: RACK,
  value: String(i % RACKS),
});

export function storeConfig(knobs: Knobs, i: number, seed: number): StoreConfig {
  return {
    address: `store${i + 1}:20160`,
    statusAddress: `store${i + 1}:20180`,
    version: "8.5.0",
    labels: [{ key: "host", value: `host${i + 1}` }, ...(knobs.spreadsReplicas ? [rackOf(i)] : [])],
    capacityBytes: 1 << 30,
    seed,
    tickMs: knobs.tickMs,
    storeHeartbeatMs: knobs.storeHeartbeatMs,
    regionHeartbeatMs: knobs.regionHeartbeatMs,
    resolveMs: knobs.resolveMs,
    collection: { pollMs: knobs.pollMs, sweepRecords: knobs.sweepRecords, inCompactions: true },
    space: {
      checkMs: knobs.spaceCheckMs,
      logBytes: 1 << 15,
      gcSpeedup: knobs.spaceCheckMs === 0 ? 1 : 8,
    },
    split: splitConfig(knobs),
    load: knobs.balances
      ? { ...DEFAULT_LOAD, splitQps: 60, detectMs: 3000, inspectMs: 40 }
      : DEFAULT_LOAD,
    maxTombstones: knobs.maxTombstones,
    memtableBytes: knobs.freezesEagerly ? EAGER_BYTES : knobs.memtableBytes,
    cacheBytes: knobs.cacheBytes,
    throttle: {
      softFrozenBytes: 2 * knobs.memtableBytes,
      hardFrozenBytes: 6 * knobs.memtableBytes,
      softTables: 3 * knobs.levelZeroTables,
      hardTables: 8 * knobs.levelZeroTables,
      softDebtBytes: 4 * knobs.levelBytes,
      hardDebtBytes: 64 * knobs.levelBytes,
      bytesPerSecond: knobs.admittedBytesPerSecond,
      lineBytes: knobs.lineBytes,
      lineMs: 1000,
      memoryBytes: knobs.memoryBytes,
      reserveBytes: knobs.reserveBytes,
    },
    freezeLogBytes: knobs.freezesEagerly ? EAGER_BYTES : knobs.freezeLogBytes,
    pessimistic: {
      inMemory: knobs.inMemoryLocks,
      regionBytes: 1024,
      storeBytes: 4096,
      pipelined: knobs.pipelinedLocks,
      waitMs: knobs.lockWaitMs,
      wakeDelayMs: 20,
    },
    reads: {
      sliceWork: knobs.readSliceWork,
      stepWork: 8 * knobs.readSliceWork,
      resumeWork: 8 * knobs.readSliceWork,
      replyBytes: 64 << 20,
    },
    hibernation: { idleMs: knobs.hibernateMs, checkMs: 2 * knobs.electionMs },
    maxTs: { action: "error", syncMs: 15_000, driftMs: 60_000 },
    region: {
      raft: raftConfig(knobs, knobs.checkQuorum),
      raw: { ttlEnabled: knobs.ttlEnabled },
      maxKeyBytes: 4096,
      maxEntryBytes: 8 << 20,
      batchBytes: knobs.batchBytes,
      chunkBytes: knobs.chunkBytes,
      chunkRetryMs: knobs.chunkRetryMs,
      snapshotGiveUpMs: knobs.snapshotGiveUpMs,
      readTimeoutMs: 2000,
      downAfterMs: 5000,
      retainedEntries: knobs.retainedEntries,
    },
    storage: storageConfig(knobs),
  };
}

/** An entry has about so many bytes that now one limit is reached first, now the other. */
function splitConfig({
  regionEntries,
  mergeIntervalMs,
  featureLevel,
  valueBytes,
}: Knobs): StoreConfig["split"] {
  const bytes = regionEntries * (valueBytes + 60);
  return {
    checkMs: 1000,
    bytes: { max: 1.5 * bytes, part: bytes },
    keys: { max: 1.5 * regionEntries, part: regionEntries },
    atOnce: 3,
    rawBorders: mergeIntervalMs === 0 || !allows(featureLevel, "region_merge"),
  };
}

/** Low enough to be reached with a few empty regions. */
const tightLimits = ({ storeLimit }: Knobs): Readonly<Record<string, number>> => ({
  "default-add-peer-limit": storeLimit,
  "default-remove-peer-limit": storeLimit,
  "leader-schedule-limit": 2,
  "region-schedule-limit": 3,
  "replica-schedule-limit": 8,
});
const NO_LIMITS = {
  "default-add-peer-limit": MAX_STORE_LIMIT,
  "default-remove-peer-limit": MAX_STORE_LIMIT,
};

export function placementConfig(
  knobs: Knobs,
  members: readonly Member[],
  i: number,
  seed: number,
): PlacementConfig {
  const { holdMs, version } = DEFAULT_CONFIG;
  return {
    members,
    id: (i + 1) as PeerId,
    seed,
    clusterIdSeed: BigInt(seed) + 1n,
    // The driver grants timestamps under its lease, which needs check-quorum.
    raft: raftConfig(knobs, true),
    storage: storageConfig(knobs),
    holdMs,
    version,
    maxReplicas: knobs.replicas,
    locationLabels: knobs.spreadsReplicas ? [RACK] : [],
    // A window is made once a tick: shorter ones would let the oracle run slower than time.
    windowMs: Math.max(knobs.windowMs, 2 * knobs.tickMs),
    idBatch: knobs.idBatch,
    storeDisconnectedMs: 3 * knobs.storeHeartbeatMs,
    storeDownMs: 8 * knobs.storeHeartbeatMs,
    // A drain is taken back after a while.
    buriesDrained: false,
    operatorMs: 5 * knobs.storeHeartbeatMs,
    schedulers: knobs.balances ? DEFAULT_SCHEDULERS : [],
    schedule: {
      ...(knobs.balances ? tightLimits(knobs) : NO_LIMITS),
      ...(knobs.mergeIntervalMs > 0 ? { "split-merge-interval": knobs.mergeIntervalMs } : {}),
    },
    checkpointEntries: knobs.placementCheckpointEntries,
  };
}

const storageConfig = (knobs: Knobs): StorageConfig => ({
  segmentBytes: knobs.segmentBytes,
  sliceBytes: knobs.sliceBytes,
  lsm: {
    table: {
      blockBytes: knobs.blockBytes,
      restartInterval: knobs.restartInterval,
      compression: knobs.compression,
      filterBits: knobs.filterBits,
    },
    tableBytes: knobs.tableBytes,
    levelZeroTables: knobs.levelZeroTables,
    levelBytes: knobs.levelBytes,
    levelGrowth: knobs.levelGrowth,
    compactions: knobs.compactions,
    bytesPerSecond: knobs.compactionBytesPerSecond,
    debtBytes: knobs.debtBytes,
    // Simulated values compress so well that leaked space would not show.
    compressFrom: knobs.spaceCheckMs === 0 ? 2 : 7,
    manifestBytes: knobs.manifestBytes,
  },
});

const raftConfig = (knobs: Knobs, checkQuorum: boolean): SharedConfig => ({
  heartbeatMs: knobs.heartbeatMs,
  electionMs: knobs.electionMs,
  leaseMs: knobs.leaseMs,
  preVote: knobs.preVote,
  checkQuorum,
  priority: 0,
  maxAppendBytes: knobs.maxAppendBytes,
  maxApplyBytes: knobs.maxApplyBytes,
  maxInflightMessages: knobs.maxInflightMessages,
  maxInflightBytes: knobs.maxInflightBytes,
  maxUncommittedBytes: knobs.maxUncommittedBytes,
});
