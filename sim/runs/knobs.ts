/**
 * What a seed draws before anything happens: the shape of the cluster and every setting whose value
 * may decide whether a bug shows. In half of the seeds everything has its usual value; in the
 * others each setting is, with an even chance, pushed to an extreme. Independently of that, some
 * seeds keep all timers as they are in production.
 */
import { type Decisions, seededDraws, settle } from "../base/decisions/decisions.ts";
import type { Scenario } from "./scenario.ts";
import { CALM } from "../network/network.ts";
import { chance, MEDIAN, pick, type Choice } from "../base/random.ts";
import { LATEST_LEVEL, OLDEST_LEVEL } from "../../engine/base/features.ts";
import { DEFAULT_CONFIG } from "../../engine/placement/config.ts";
import { DEFAULT_SETTINGS } from "../../engine/placement/policy/settings.ts";
import { DEFAULT_STORE } from "../../engine/store/defaults.ts";
import { fixedOverrides, withSmallLimits } from "../cluster/small-limits.ts";
import { type Knobs, type ListedKnobs, SETTINGS } from "../kernel/knobs.ts";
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

/** The chance, in millionths. */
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

/** An upgrade starts from any earlier level. A saved schedule may name one that is too old. */
function drawLevels(
  decisions: Decisions,
  { faults }: Scenario,
): Pick<Knobs, "featureLevel" | "upgrades" | "firstLevel"> {
  const featureLevel = Math.max(
    OLDEST_LEVEL,
    settle(decisions, "featureLevel", LATEST_LEVEL, LATEST_LEVEL),
  );
  const upgrades = faults.some(({ type }) => type === "upgrade");
  if (!upgrades) return { featureLevel, upgrades, firstLevel: featureLevel };
  const earlier = Array.from(
    { length: Math.max(1, featureLevel - OLDEST_LEVEL) },
    (_, i) => OLDEST_LEVEL + i,
  );
  const drawn = pick(seededDraws(decisions, "knob/firstLevel"), earlier);
  return {
    featureLevel,
    upgrades,
    firstLevel: Math.max(OLDEST_LEVEL, settle(decisions, "firstLevel", drawn, earlier[0]!)),
  };
}

function drawVerification(
  decisions: Decisions,
  { verification }: Scenario,
): Pick<Knobs, "verifyMs"> {
  if (verification === undefined) return {};
  const random = seededDraws(decisions, "knob/verifyMs");
  const drawn = chance(random, verification) ? pick(random, [2000, 4000]) : 0;
  const verifyMs = settle<number>(
    decisions,
    "verifyMs",
    drawn,
    verification === 1_000_000 ? 2000 : 0,
  );
  return verifyMs === 0 ? {} : { verifyMs };
}

/** Only a spike reaches them. One that is judged by its successes has production's settings. */
function drawAdmission(
  decisions: Decisions,
  { workload }: Scenario,
): Pick<Knobs, "overloadControl" | "assumedDeadlineMs"> {
  if (workload.spikes !== "brief") return {};
  const draw = <T extends Choice>(name: keyof Knobs, values: readonly T[]): T =>
    settle(decisions, name, pick(seededDraws(decisions, `knob/${name}`), values), values[0]!);
  return {
    overloadControl: draw("overloadControl", [true, true, true, false]),
    assumedDeadlineMs: draw("assumedDeadlineMs", [0, 0, 0, 0, 100, 300]),
  };
}

function drawUnsent(
  decisions: Decisions,
  { knobs, hasSmallLimits }: Scenario,
): Pick<Knobs, "reportsUnsent"> {
  if (knobs?.reportsUnsent === true) return { reportsUnsent: true };
  if (hasSmallLimits !== true) return {};
  const drawn = chance(seededDraws(decisions, "knob/reportsUnsent"), 500_000);
  return { reportsUnsent: settle<boolean>(decisions, "reportsUnsent", drawn, false) };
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

/** Knobs that have one of their extremes in every seed. */
const IN_EVERY_SEED: readonly (keyof Knobs)[] = ["preallocateBytes", "partitionBlocks"];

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
  const sized = (name: keyof Knobs, sizes: readonly number[]): number => {
    const value = pick(seededDraws(decisions, `knob/${name}`), sizes);
    return settle(decisions, name, value, Math.min(...sizes));
  };
  const stores = sized("stores", shape.stores);
  const drawnHosts = pick(seededDraws(decisions, "knob/hosts"), shape.hosts ?? [0]);
  const wantedHosts = settle(decisions, "hosts", drawnHosts, Math.min(...(shape.hosts ?? [0])));
  const hosts = wantedHosts < stores ? wantedHosts : 0;
  const listed = Object.fromEntries(
    (Object.keys(SETTINGS) as (keyof ListedKnobs)[]).map((name) => {
      const [usual, extremes] = SETTINGS[name];
      if (!IN_EVERY_SEED.includes(name)) return [name, setting<Choice>(name, usual, extremes)];
      const value = pick<Choice>(seededDraws(decisions, `knob/${name}`), extremes);
      return [name, settle<Choice>(decisions, name, value, usual)];
    }),
  ) as ListedKnobs;
  const drawsLimits = scenario.hasSmallLimits === true && scenario.settings !== "usual";
  const differs = drawsLimits && chance(seededDraws(decisions, "knob/unequalSettings"), 500_000);
  const knobs: Knobs = {
    ...fixedOverrides(given),
    ...listed,
    stores,
    hosts,
    ...(given.isolationLevel && { isolationLevel: given.isolationLevel }),
    members: sized("members", shape.members),
    replicas: Math.min(hosts || stores, sized("replicas", shape.replicas)),
    byReference: given.byReference ?? byReference,
    ...drawLevels(decisions, scenario),
    ...(given.productionTimers !== true && drawVerification(decisions, scenario)),
    ...drawAdmission(decisions, scenario),
    ...drawUnsent(decisions, scenario),
    zstd: settle<boolean>(
      decisions,
      "zstd",
      chance(seededDraws(decisions, "knob/zstd"), 900_000),
      false,
    ),
    founders: pick(seededDraws(decisions, "knob/founders"), scenario.cluster.founders ?? [0]),
    productionTimers: given.productionTimers === true,
    leaseMs: Math.floor(listed.electionMs * 0.8),
    unequalSettings: given.unequalSettings ?? settle(decisions, "unequalSettings", differs, false),
    pollMs: given.pollMs ?? (scenario.extreme.includes("pollMs") ? 8000 : 1000),
    storeHeartbeatMs: given.storeHeartbeatMs ?? 1000,
    storeLimit: given.storeLimit ?? 4,
    ttlEnabled:
      scenario.workload.protocol === "raw"
        ? setting("ttlEnabled", true, [false])
        : scenario.workload.churn === "raw",
    balances: settle(decisions, "balances", scenario.scheduling !== undefined, false),
    mergeIntervalMs: scenario.faults.some(({ type }) => type === "merge_region")
      ? setting("mergeIntervalMs", 4000, [500, 10_000])
      : setting("mergeIntervalMs", 8000, [2000]),
    schedulers: scenario.scheduling !== undefined || setting("schedulers", true, [true, false]),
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
