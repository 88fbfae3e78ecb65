/**
 * What a seed draws before anything happens: the shape of the cluster and every setting whose value
 * may decide whether a bug shows. In half of the seeds everything has its usual value; in the
 * others each setting is, with an even chance, pushed to an extreme. Independently of that, some
 * seeds keep all timers as they are in production.
 *
 * Long because it lists every setting.
 */
import { type Decisions, settle } from "../base/decisions/decisions.ts";
import type { Scenario } from "./scenario.ts";
import { seededDraws } from "../base/decisions/decisions.ts";
import { CALM } from "../network/network.ts";
import { chance, MEDIAN, pick, type Choice } from "../base/random.ts";
import { allows, BASE_LEVEL, LATEST_LEVEL } from "../../engine/base/features.ts";
import { DEFAULT_CONFIG } from "../../engine/placement/config.ts";
import { DEFAULT_SETTINGS } from "../../engine/placement/policy/settings.ts";
import { DEFAULT_STORE } from "../../engine/store/defaults.ts";
import { withSmallLimits } from "../cluster/small-limits.ts";
import type { Knobs } from "../kernel/knobs.ts";
import type { NetworkProfile } from "../base/decisions/schedule.ts";

const PRODUCTION_TIMERS: Partial<Knobs> = {
  tickMs: DEFAULT_STORE.tickMs,
  heartbeatMs: DEFAULT_STORE.region.raft.heartbeatMs,
  electionMs: DEFAULT_STORE.region.raft.electionMs,
  unequalSettings: false,
  windowMs: DEFAULT_CONFIG.windowMs,
  lockWaitMs: DEFAULT_STORE.pessimistic.waitMs,
  snapshotGiveUpMs: DEFAULT_STORE.region.snapshotGiveUpMs,
  chunkRetryMs: DEFAULT_STORE.region.chunkRetryMs,
  resolveMs: DEFAULT_STORE.resolveMs,
  pollMs: DEFAULT_STORE.collection.pollMs,
  regionHeartbeatMs: DEFAULT_STORE.regionHeartbeatMs,
  storeHeartbeatMs: DEFAULT_STORE.storeHeartbeatMs,
  mergeIntervalMs: DEFAULT_SETTINGS["split-merge-interval"],
  spaceCheckMs: DEFAULT_STORE.space.checkMs,
  hibernateMs: DEFAULT_STORE.hibernation?.idleMs ?? 0,
  resolvedTs: true,
  hibernates: true,
};

/** In millionths. */
const PRODUCTION_TIMERS_CHANCE = 150_000;

/** The settings that are not drawn in this run. A scenario that fixes a timer keeps its own. */
function fixedKnobs(decisions: Decisions, scenario: Scenario): Partial<Knobs> {
  const { knobs = {} } = scenario;
  const fixesTimer = (Object.keys(PRODUCTION_TIMERS) as (keyof Knobs)[]).some(
    (name) => name in knobs && knobs[name] !== PRODUCTION_TIMERS[name],
  );
  const random = seededDraws(decisions, "knob/productionTimers");
  const drawn = !fixesTimer && chance(random, PRODUCTION_TIMERS_CHANCE);
  const productionTimers =
    knobs.productionTimers ?? settle<boolean>(decisions, "productionTimers", drawn, !fixesTimer);
  return { ...(productionTimers ? PRODUCTION_TIMERS : {}), ...knobs, productionTimers };
}

/** An upgrade starts from any earlier level. */
function drawLevels(
  decisions: Decisions,
  { faults, workload }: Scenario,
): Pick<Knobs, "featureLevel" | "upgrades" | "firstLevel"> {
  const featureLevel = settle(decisions, "featureLevel", LATEST_LEVEL, LATEST_LEVEL);
  const upgrades = faults.some(({ type }) => type === "upgrade");
  if (!upgrades) return { featureLevel, upgrades, firstLevel: featureLevel };
  const earlier = Array.from(
    { length: Math.max(1, featureLevel - BASE_LEVEL) },
    (_, i) => BASE_LEVEL + i,
  ).filter((level) => workload.keyspaces !== true || allows(level, "keyspaces"));
  const drawn = pick(seededDraws(decisions, "knob/firstLevel"), earlier);
  return {
    featureLevel,
    upgrades,
    firstLevel: settle(decisions, "firstLevel", drawn, earlier[0]!),
  };
}

/**
 * For a user's program. Its own deadlines may rest on the short timers, and regions that it splits
 * stay split, as they do for an hour in production.
 */
export const USER_KNOBS: Partial<Knobs> = {
  productionTimers: false,
  mergeIntervalMs: DEFAULT_SETTINGS["split-merge-interval"],
  resolvedTs: true,
  rawBorders: false,
  // The extremes of these suit only the few bytes of the built-in workloads.
  admittedBytesPerSecond: 1 << 20,
  readSliceWork: DEFAULT_STORE.reads.sliceWork,
};

export function drawKnobs(decisions: Decisions, scenario: Scenario, byReference: boolean): Knobs {
  const { cluster: shape } = scenario;
  const drawn = chance(seededDraws(decisions, "knob"), 500_000);
  const odd = scenario.settings === "odd" || (drawn && scenario.settings === "drawn");
  const given = fixedKnobs(decisions, scenario);
  /**
   * The usual value; one of the extremes in odd seeds every other time, and where the scenario is
   * about it.
   */
  const setting = <T extends Choice>(name: keyof Knobs, usual: T, extremes: readonly T[]): T => {
    const fixed = given[name] as T | undefined;
    if (fixed !== undefined) return settle(decisions, name, fixed, fixed);
    const random = seededDraws(decisions, `knob/${name}`);
    const extreme = pick(random, extremes);
    if (scenario.extreme.includes(name)) {
      return settle(decisions, name, extreme, pick(MEDIAN, extremes));
    }
    return settle(decisions, name, odd && chance(random, 500_000) ? extreme : usual, usual);
  };
  /** A switch is changed half as often as another setting, because it removes a feature. */
  const flag = (name: keyof Knobs, usual: boolean): boolean =>
    setting(name, usual, [usual, !usual]);
  const sized = (name: keyof Knobs, sizes: readonly number[]): number => {
    const drawn = pick(seededDraws(decisions, `knob/${name}`), sizes);
    return settle(decisions, name, drawn, Math.min(...sizes));
  };
  const stores = sized("stores", shape.stores);
  const drawnHosts = pick(seededDraws(decisions, "knob/hosts"), shape.hosts ?? [0]);
  const wantedHosts = settle(decisions, "hosts", drawnHosts, Math.min(...(shape.hosts ?? [0])));
  const hosts = wantedHosts < stores ? wantedHosts : 0;
  const partitionBlocks = pick(seededDraws(decisions, "knob/partitionBlocks"), [2, 4, 128]);
  const preallocateBytes = pick(
    seededDraws(decisions, "knob/preallocateBytes"),
    [0, 2048, 8192, 8192],
  );
  const electionMs = setting("electionMs", 1000, [600, 2000]);
  const drawsLimits = scenario.hasSmallLimits === true && scenario.settings !== "usual";
  const differs = drawsLimits && chance(seededDraws(decisions, "knob/unequalSettings"), 500_000);
  const knobs: Knobs = {
    stores,
    hosts,
    members: sized("members", shape.members),
    replicas: Math.min(hosts || stores, sized("replicas", shape.replicas)),
    turnDelayUs: setting("turnDelayUs", 20, [1, 500, 3000]),
    turnUs: setting("turnUs", 20, [1, 400, 2000]),
    byReference,
    ...drawLevels(decisions, scenario),
    founders: pick(seededDraws(decisions, "knob/founders"), scenario.cluster.founders ?? [0]),
    productionTimers: given.productionTimers === true,
    tickMs: setting("tickMs", 50, [20, 100]),
    heartbeatMs: setting("heartbeatMs", 150, [50, 300]),
    electionMs,
    leaseMs: Math.floor(electionMs * 0.8),
    unequalSettings: given.unequalSettings ?? settle(decisions, "unequalSettings", differs, false),
    maxAppendBytes: setting("maxAppendBytes", 1 << 20, [1, 200, 4000]),
    maxApplyBytes: setting("maxApplyBytes", 1 << 20, [1, 200, 4000]),
    maxInflightMessages: setting("maxInflightMessages", 256, [1, 2, 8]),
    maxInflightBytes: setting("maxInflightBytes", 16 << 20, [500, 10_000]),
    segmentBytes: setting("segmentBytes", 1 << 20, [2000, 20_000, 200_000]),
    preallocateBytes: settle(decisions, "preallocateBytes", preallocateBytes, 8192),
    sliceBytes: setting("sliceBytes", 1 << 16, [200, 4000]),
    freezeLogBytes: setting("freezeLogBytes", 1 << 15, [2000, 8000, 1 << 24]),
    memtableBytes: setting("memtableBytes", 1 << 15, [2000, 8000, 1 << 24]),
    cacheBytes: setting("cacheBytes", 1 << 20, [0, 4000]),
    memoryBytes: setting("memoryBytes", 64 << 20, [1 << 21]),
    reserveBytes: setting("reserveBytes", 20_000, [0, 100_000]),
    admittedBytesPerSecond: setting("admittedBytesPerSecond", 1 << 20, [10_000]),
    blockBytes: setting("blockBytes", 1 << 10, [64, 256, 1 << 14]),
    restartInterval: setting("restartInterval", 16, [1, 2]),
    compression: setting("compression", "none", ["lz4"]),
    compressFrom: setting("compressFrom", 6, [1, 2, 7]),
    filterBits: setting("filterBits", 10, [0, 1]),
    partitionBlocks: settle(decisions, "partitionBlocks", partitionBlocks, 128),
    tableBytes: setting("tableBytes", 1 << 13, [300, 2000, 1 << 20]),
    levelZeroTables: setting("levelZeroTables", 4, [1, 2, 8]),
    levelBytes: setting("levelBytes", 1 << 14, [500, 4000, 1 << 20]),
    levelGrowth: setting("levelGrowth", 4, [2, 10]),
    compactions: setting("compactions", 1, [2, 4]),
    compactionBytesPerSecond: setting("compactionBytesPerSecond", 1 << 22, [0, 1 << 18]),
    debtBytes: setting("debtBytes", 1 << 16, [1000, 1 << 24]),
    manifestBytes: setting("manifestBytes", 1 << 13, [200, 1 << 20]),
    retainedEntries: setting("retainedEntries", 500, [0, 5, 50]),
    chunkBytes: setting("chunkBytes", 1 << 16, [1000, 4000]),
    batchBytes: setting("batchBytes", 1 << 16, [1, 500]),
    placementCheckpointEntries: setting("placementCheckpointEntries", 500, [5, 50]),
    catalogChunkBytes: setting("catalogChunkBytes", 16 << 10, [60, 300]),
    windowMs: setting("windowMs", 3000, [20, 300]),
    valueBytes: setting("valueBytes", 32, [4, 300, 2000]),
    slots: setting("slots", 12, [3, 40]),
    freezesEagerly: setting("freezesEagerly", false, [false, true]),
    idBatch: setting("idBatch", 1000, [1]),
    inMemoryLocks: setting("inMemoryLocks", true, [false]),
    pipelinedLocks: setting("pipelinedLocks", true, [false]),
    lockWaitMs: setting("lockWaitMs", 1000, [10]),
    snapshotGiveUpMs: setting("snapshotGiveUpMs", 5000, [1000]),
    chunkRetryMs: setting("chunkRetryMs", 500, [50]),
    maxUncommittedBytes: setting("maxUncommittedBytes", 16 << 20, [3000]),
    sweepRecords: setting("sweepRecords", 64, [1]),
    resolveMs: setting("resolveMs", 500, [50, 3000]),
    pollMs: given.pollMs ?? (scenario.extreme.includes("pollMs") ? 8000 : 1000),
    regionHeartbeatMs: setting("regionHeartbeatMs", 1000, [200, 3000]),
    storeHeartbeatMs: given.storeHeartbeatMs ?? 1000,
    storeLimit: given.storeLimit ?? 4,
    lineBytes: setting("lineBytes", 1 << 14, [0]),
    regionEntries: setting("regionEntries", 1_000_000, [40, 160]),
    spaceCheckMs: setting("spaceCheckMs", 2000, [200, 1000]),
    ttlEnabled:
      scenario.workload.protocol === "raw"
        ? setting("ttlEnabled", true, [false])
        : scenario.workload.churn === "raw",
    readSliceWork: setting("readSliceWork", 256 << 10, [1500, 6000]),
    hibernateMs: setting("hibernateMs", 3000, [0, 100, 500]),
    balances: settle(decisions, "balances", scenario.scheduling !== undefined, false),
    spreadsReplicas: setting("spreadsReplicas", false, [true]),
    mergeIntervalMs: scenario.faults.some(({ type }) => type === "merge_region")
      ? setting("mergeIntervalMs", 4000, [500, 10_000])
      : setting("mergeIntervalMs", 8000, [2000]),
    ingestBytes: setting("ingestBytes", 1 << 20, [1, 200]),
    maxTombstones: setting("maxTombstones", 1024, [3]),
    compactionFilter: flag("compactionFilter", true),
    resolvedTs: flag("resolvedTs", true),
    hibernates: flag("hibernates", true),
    schedulers: scenario.scheduling !== undefined || flag("schedulers", true),
    rawBorders: flag("rawBorders", false),
    oneWayMerges: flag("oneWayMerges", false),
    changesEncryption: scenario.encrypted === true && setting("changesEncryption", false, [true]),
  };
  return drawsLimits ? withSmallLimits(decisions, knobs) : knobs;
}

/** How the seed's network behaves while nobody cuts it: `knob/network`. */
export function drawProfile(decisions: Decisions, scenario: Scenario): NetworkProfile {
  const random = seededDraws(decisions, "knob/network");
  const isCalm = scenario.network === "calm" || chance(random, 300_000);
  return settle(decisions, "network", isCalm ? CALM : pick(random, NETWORKS), CALM);
}

/** The networks a seed may draw, beside the calm one. */
export const NETWORKS: readonly NetworkProfile[] = [
  {
    latency: { type: "exponential", minUs: 200, meanUs: 800 },
    loss: 0,
    duplication: 0,
    ordered: true,
    bytesPerMs: 0,
  },
  {
    latency: { type: "heavy_tail", minUs: 200, scaleUs: 300 },
    loss: 2000,
    duplication: 2000,
    ordered: false,
    bytesPerMs: 0,
  },
  {
    latency: { type: "uniform", lowUs: 100, highUs: 20_000 },
    loss: 10_000,
    duplication: 20_000,
    ordered: false,
    bytesPerMs: 0,
  },
  {
    latency: { type: "exponential", minUs: 500, meanUs: 10_000 },
    loss: 50_000,
    duplication: 100_000,
    ordered: false,
    bytesPerMs: 0,
  },
  {
    latency: { type: "uniform", lowUs: 300, highUs: 900 },
    loss: 0,
    duplication: 0,
    ordered: true,
    bytesPerMs: 300,
  },
];
