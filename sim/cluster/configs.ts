/**
 * The settings of simulated servers: the engine's defaults, with the seed's sizes, times and
 * switches. `test/rig/sim/config-rules.ts` says how each field may differ from production.
 */
import type { PeerId } from "../../engine/base/ids.ts";
import { nodeLabels } from "../../engine/base/node-labels.ts";
import { DEFAULT_CONFIG, type PlacementConfig } from "../../engine/placement/config.ts";
import type { Settings } from "../../engine/placement/policy/settings.ts";
import type { Member } from "../../engine/placement/types.ts";
import type { SharedConfig } from "../../engine/raft/config.ts";
import type { Codec } from "../../engine/storage/table/types.ts";
import type { StorageConfig } from "../../engine/storage/types.ts";
import {
  DEFAULT_ADMISSION,
  DEFAULT_STORE,
  splitLimit,
  type StoreSettings,
} from "../../engine/store/defaults.ts";
import type { StoreConfig } from "../../engine/store/types.ts";
import { withOverrides } from "./small-limits.ts";
import { type Knobs, SETTINGS } from "../kernel/knobs.ts";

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

/** The host of the i-th store, from 0. */
export const hostOf = ({ hosts }: Knobs, i: number): number => (hosts === 0 ? i : i % hosts);

function labelsOf(knobs: Knobs, i: number): StoreConfig["labels"] {
  const host = hostOf(knobs, i);
  const { isolationLevel: key } = knobs;
  if (key !== undefined) return [{ key, value: `${key}${host + 1}` }];
  return [
    { key: "host", value: `host${host + 1}` },
    ...(knobs.spreadsReplicas ? [rackOf(host)] : []),
    ...(knobs.hosts === 0 ? [] : nodeLabels(`store${host + 1}:20160`, Math.floor(i / knobs.hosts))),
  ];
}

export function storeConfig(knobs: Knobs, i: number, seed: number): StoreConfig {
  const settings = storeSettings(knobs);
  const config: StoreConfig = {
    ...(knobs.productionTimers ? settings : withShortTimers(settings, knobs)),
    address: `store${i + 1}:20160`,
    statusAddress: `store${i + 1}:20180`,
    labels: labelsOf(knobs, i),
    capacityBytes: 1 << 30,
    seed,
  };
  return withOverrides("store", config, knobs);
}

function storeSettings(knobs: Knobs): StoreSettings {
  const { collection, space, load, pessimistic, reads, hibernation, region, maxTs } = DEFAULT_STORE;
  return {
    ...DEFAULT_STORE,
    tickMs: knobs.tickMs,
    storeHeartbeatMs: knobs.storeHeartbeatMs,
    regionHeartbeatMs: knobs.regionHeartbeatMs,
    resolveMs: knobs.resolvedTs ? knobs.resolveMs : 0,
    collection: {
      ...collection,
      pollMs: knobs.pollMs,
      graceMs: 0,
      sweepRecords: knobs.sweepRecords,
      inCompactions: knobs.compactionFilter,
    },
    space: { ...space, checkMs: knobs.spaceCheckMs, logBytes: 1 << 15 },
    verifyMs: knobs.verifyMs ?? DEFAULT_STORE.verifyMs,
    admission: {
      ranks: knobs.overloadControl ?? DEFAULT_ADMISSION.ranks,
      assumedDeadlineMs: knobs.assumedDeadlineMs ?? DEFAULT_ADMISSION.assumedDeadlineMs,
    },
    split: splitConfig(knobs),
    load: knobs.balances ? { ...load, splitQps: 60 } : load,
    maxTs,
    maxTombstones: knobs.maxTombstones,
    ingestBytes: knobs.ingestBytes,
    memtableBytes: knobs.freezesEagerly ? EAGER_BYTES : knobs.memtableBytes,
    cacheBytes: knobs.cacheBytes,
    throttle: throttleConfig(knobs),
    freezeLogBytes: knobs.freezesEagerly ? EAGER_BYTES : knobs.freezeLogBytes,
    pessimistic: {
      ...pessimistic,
      inMemory: knobs.inMemoryLocks,
      regionBytes: 1024,
      storeBytes: 4096,
      pipelined: knobs.pipelinedLocks,
      waitMs: knobs.lockWaitMs,
    },
    reads: {
      ...reads,
      sliceWork: knobs.readSliceWork,
      stepWork: 8 * knobs.readSliceWork,
      resumeWork: 2 * knobs.readSliceWork,
      replyBytes: 64 << 20,
    },
    feed: { ...DEFAULT_STORE.feed, quotaBytes: knobs.memoryBytes / 128 },
    hibernation:
      hibernation && knobs.hibernates ? { ...hibernation, idleMs: knobs.hibernateMs } : undefined,
    region: {
      ...region,
      raft: raftConfig(region.raft, knobs),
      raw: { ttlEnabled: knobs.ttlEnabled },
      batchBytes: knobs.batchBytes,
      chunkBytes: knobs.chunkBytes,
      chunkRetryMs: knobs.chunkRetryMs,
      snapshotGiveUpMs: knobs.snapshotGiveUpMs,
      retainedEntries: knobs.retainedEntries,
    },
    storage: storageConfig(DEFAULT_STORE.storage, knobs),
  };
}

/** Shortens the timers that have no knob, so that they expire within a run. */
function withShortTimers(settings: StoreSettings, knobs: Knobs): StoreSettings {
  const { split, load, throttle, hibernation, region } = settings;
  return {
    ...settings,
    split: { ...split, checkMs: 1000 },
    load: knobs.balances ? { ...load, detectMs: 3000, inspectMs: 40 } : load,
    throttle: { ...throttle, lineMs: 1000 },
    feed: { ...settings.feed, resolveMs: Math.min(knobs.resolveMs, 1000), stallMs: 2000 },
    hibernation: hibernation && { ...hibernation, checkMs: 2 * knobs.electionMs },
    region: { ...region, downAfterMs: 5000 },
  };
}

const throttleConfig = (knobs: Knobs): StoreConfig["throttle"] => ({
  ...DEFAULT_STORE.throttle,
  softFrozenBytes: 2 * knobs.memtableBytes,
  hardFrozenBytes: 6 * knobs.memtableBytes,
  softTables: 3 * knobs.levelZeroTables,
  hardTables: 8 * knobs.levelZeroTables,
  softDebtBytes: 4 * knobs.levelBytes,
  hardDebtBytes: 64 * knobs.levelBytes,
  bytesPerSecond: knobs.admittedBytesPerSecond,
  lineBytes: knobs.lineBytes,
  memoryBytes: knobs.memoryBytes,
  reserveBytes: knobs.reserveBytes,
});

/** An entry has about so many bytes that now one limit is reached first, now the other. */
export const splitConfig = ({
  regionEntries,
  valueBytes,
  rawBorders,
}: Knobs): StoreConfig["split"] => ({
  ...DEFAULT_STORE.split,
  bytes: splitLimit(regionEntries * (valueBytes + 60)),
  keys: splitLimit(regionEntries),
  atOnce: 3,
  ...(rawBorders ? { rawBorders } : {}),
});

export function placementConfig(
  knobs: Knobs,
  members: readonly Member[],
  i: number,
  seed: number,
): PlacementConfig {
  const raft = raftConfig(DEFAULT_CONFIG.raft, knobs);
  const config: PlacementConfig = {
    ...DEFAULT_CONFIG,
    members,
    id: (i + 1) as PeerId,
    seed,
    clusterIdSeed: BigInt(seed) + 1n,
    storage: storageConfig(DEFAULT_CONFIG.storage, knobs),
    maxReplicas: knobs.replicas,
    locationLabels: knobs.isolationLevel
      ? [knobs.isolationLevel]
      : knobs.spreadsReplicas
        ? [RACK]
        : [],
    // A window is made once a tick: shorter ones would let the oracle run slower than time.
    windowMs: Math.max(knobs.windowMs, 2 * knobs.tickMs),
    idBatch: knobs.idBatch,
    ...(knobs.schedulers ? {} : { schedulers: [] }),
    schedule: {
      ...(knobs.balances ? tightLimits(knobs) : {}),
      ...(knobs.isolationLevel && { "isolation-level": knobs.isolationLevel }),
      "split-merge-interval": knobs.mergeIntervalMs,
      "enable-one-way-merge": knobs.oneWayMerges,
    },
    checkpointEntries: knobs.placementCheckpointEntries,
    ...(knobs.productionTimers
      ? { raft: { ...raft, heartbeatMs: DEFAULT_CONFIG.raft.heartbeatMs } }
      : {
          raft,
          storeDisconnectedMs: 3 * knobs.storeHeartbeatMs,
          storeDownMs: 8 * knobs.storeHeartbeatMs,
          operatorMs: 5 * knobs.storeHeartbeatMs,
        }),
  };
  return withOverrides("placement", config, knobs);
}

/** Low enough to be reached with a few empty regions. */
const tightLimits = ({ storeLimit }: Knobs): Partial<Settings> => ({
  "default-add-peer-limit": storeLimit,
  "default-remove-peer-limit": storeLimit,
  "leader-schedule-limit": 2,
  "region-schedule-limit": 3,
  "replica-schedule-limit": 8,
});

/** With zstd, the usual values of the settings select production's codecs. */
function codecsOf(usual: readonly Codec[], { compression, compressFrom, zstd }: Knobs): Codec[] {
  const isUsual = zstd && compressFrom === SETTINGS.compressFrom[0];
  const from = isUsual ? usual.indexOf("zstd") : compressFrom;
  return usual.map((_, level) => (level < from ? compression : zstd ? "zstd" : "lz4"));
}

const storageConfig = (defaults: StorageConfig, knobs: Knobs): StorageConfig => ({
  ...defaults,
  segmentBytes: knobs.segmentBytes,
  preallocateBytes: knobs.preallocateBytes,
  sliceBytes: knobs.sliceBytes,
  lsm: {
    ...defaults.lsm,
    table: {
      ...defaults.lsm.table,
      blockBytes: knobs.blockBytes,
      zstdBlockBytes: 4 * knobs.blockBytes,
      restartInterval: knobs.restartInterval,
      filterBits: knobs.filterBits,
      partitionBlocks: knobs.partitionBlocks,
    },
    tableBytes: knobs.tableBytes,
    levelZeroTables: knobs.levelZeroTables,
    levelBytes: knobs.levelBytes,
    levelGrowth: knobs.levelGrowth,
    compactions: knobs.compactions,
    bytesPerSecond: knobs.compactionBytesPerSecond,
    debtBytes: knobs.debtBytes,
    codecs: codecsOf(defaults.lsm.codecs, knobs),
    manifestBytes: knobs.manifestBytes,
  },
});

const raftConfig = (defaults: SharedConfig, knobs: Knobs): SharedConfig => ({
  ...defaults,
  heartbeatMs: knobs.heartbeatMs,
  electionMs: knobs.electionMs,
  leaseMs: knobs.leaseMs,
  maxAppendBytes: knobs.maxAppendBytes,
  maxApplyBytes: knobs.maxApplyBytes,
  maxInflightMessages: knobs.maxInflightMessages,
  maxInflightBytes: knobs.maxInflightBytes,
  maxUncommittedBytes: knobs.maxUncommittedBytes,
});
