/**
 * Database features that each seed switches on or off independently, so that every combination
 * occurs. Each is a setting `feature/NAME`, which a schedule records and shrinking may remove.
 * Workloads define their own features.
 */
import { DEFAULT_SETTINGS } from "../../engine/placement/policy/settings.ts";
import { type Decisions, seededDraws, settle } from "../base/decisions/decisions.ts";
import type { World } from "../kernel/world.ts";
import { CERTAIN, chance } from "../base/random.ts";
import type { Scenario } from "./scenario.ts";
import { type Workload, WORKLOADS } from "../workloads/spec.ts";
import type { Fault } from "../faults/fault-event.ts";
import { historyOf } from "../checkers/history.ts";
import { LOAD_SPLITS } from "../checkers/load-splits.ts";
import { TABLE_VERIFICATION } from "../checkers/verification.ts";
import { faultLog } from "../cluster/fault-log.ts";
import { DEFAULT_LOAD } from "../../engine/store/defaults.ts";
import { assert } from "../../engine/base/assert.ts";
import { type Evidence, hasReached, type WorkloadFeature } from "../workloads/definition.ts";

/** What became of a feature in one run. `unused`: it was on and did not happen. */
export type FeatureUse = "off" | "unused" | "happened";
export type FeatureUses = Readonly<Partial<Record<string, FeatureUse>>>;

interface Definition {
  /** The chance, in millionths. */
  readonly chance: number;
  readonly enable?: (scenario: Scenario) => Scenario;
  /**
   * Set for a feature that the scenario has as written. It is on in a schedule that does not name
   * it, so schedules saved before features were drawn keep their meaning.
   */
  readonly disable?: (scenario: Scenario) => Scenario;
  readonly happened: Evidence;
}

const withFault = (scenario: Scenario, fault: Fault): Scenario => ({
  ...scenario,
  faults: [...scenario.faults, fault],
});

/** Any load saturates a store, and the thresholds for reads do not split its regions first. */
export const withEarlyLoadSplits = (scenario: Scenario): Scenario => ({
  ...scenario,
  knobs: {
    ...scenario.knobs,
    // PD compares whole percents of utilization, which shorter steps would not reach.
    turnUs: 300,
    "store.load.saturation": 0.002,
    "store.load.lightWork": 1,
    "store.load.samplesPerPart": 4,
    "store.load.minGain": 0.1,
    "store.load.detectMs": 1000,
    "store.load.splitQps": DEFAULT_LOAD.splitQps,
    "placement.schedule.hot-region-cache-hits-threshold": 1,
  },
});

/** The features that belong to no workload. */
const OF_THE_CLUSTER: Readonly<Record<string, Definition>> = {
  // New replicas need snapshots in any run. This makes existing ones fall behind a short log.
  snapshots: {
    chance: 500_000,
    enable: (scenario) =>
      withFault(
        { ...scenario, knobs: { ...scenario.knobs, retainedEntries: 0, freezeLogBytes: 8000 } },
        {
          type: "crash",
          of: "stores",
          power: "never",
          chance: CERTAIN,
          steady: true,
          every: [6000, 12_000],
          lasts: [2000, 6000],
        },
      ),
    happened: hasReached("caught up by snapshot"),
  },
  merges: {
    chance: 750_000,
    enable: (scenario) => ({
      ...scenario,
      faults: scenario.faults.map((one) =>
        one.type === "merge_region"
          ? { ...one, chance: CERTAIN, every: [one.every[0] / 2, one.every[1] / 2] }
          : one,
      ),
    }),
    disable: (scenario) => ({
      ...scenario,
      faults: scenario.faults.filter(
        (one) => one.type !== "merge_region" && (one.type !== "retry" || one.operation !== "merge"),
      ),
      knobs: { ...scenario.knobs, mergeIntervalMs: DEFAULT_SETTINGS["split-merge-interval"] },
    }),
    happened: hasReached("regions merged"),
  },
  balancing: {
    chance: 600_000,
    disable: ({ scheduling: _, ...scenario }) => scenario,
    happened: hasReached("balance operator finished"),
  },
  "load splits": {
    chance: 300_000,
    enable: withEarlyLoadSplits,
    happened: LOAD_SPLITS,
  },
  // Clients read from the block cache, so verification is often the first to meet the damage.
  verification: {
    chance: 400_000,
    enable: (scenario) =>
      withFault(
        { ...scenario, verification: CERTAIN, knobs: { memtableBytes: 4000, ...scenario.knobs } },
        {
          type: "damage",
          kinds: ["rot", "bad_sector"],
          chance: CERTAIN,
          steady: true,
          every: [400, 1600],
          lasts: [1, 1],
        },
      ),
    happened: TABLE_VERIFICATION,
  },
  "planned stops": {
    chance: 400_000,
    enable: (scenario) =>
      withFault(
        { ...scenario, requestPath: CERTAIN, knobs: { ...scenario.knobs, reportsUnsent: true } },
        {
          type: "planned_stop",
          chance: CERTAIN,
          steady: true,
          every: [1000, 4000],
          lasts: [50, 800],
        },
      ),
    happened: (world) => faultLog(world).some(({ event }) => event.type === "planned_stop"),
  },
  // Less likely, because merges, balancing and ingestion wait for the end of the upgrade.
  "mixed versions": {
    chance: 300_000,
    enable: (scenario) =>
      withFault(scenario, {
        type: "upgrade",
        chance: CERTAIN,
        steady: true,
        every: [200, 2000],
        lasts: [50, 600],
      }),
    happened: hasReached("prewrite between versions"),
  },
  encryption: {
    chance: 300_000,
    enable: (scenario) => ({ ...scenario, encrypted: true }),
    happened: "encryption",
  },
};

const DEFINITIONS: ReadonlyMap<string, Definition> = new Map([
  ...WORKLOADS.flatMap(({ features = {} }) =>
    Object.entries(features).map(([name, feature]) => [name, ofWorkload(feature)] as const),
  ),
  ...Object.entries(OF_THE_CLUSTER),
]);

export const SWARM_FEATURES: readonly string[] = [...DEFINITIONS.keys()];

/**
 * The mechanisms that the usual workloads and faults do not reach. Many scenarios draw them, and
 * short runs as often as long ones.
 */
export const COMMON_FEATURES: readonly string[] = ["spikes", "verification", "planned stops"];

function ofWorkload(feature: WorkloadFeature<Partial<Workload>>): Definition {
  const { enable = {}, disable, knobs, needsRequestPath, happened } = feature;
  return {
    chance: feature.chance ?? 300_000,
    enable: (scenario) => ({
      ...withParams(scenario, enable),
      ...(knobs && { knobs: { ...scenario.knobs, ...knobs } }),
      ...(needsRequestPath === true && { requestPath: CERTAIN }),
    }),
    ...(disable && { disable: (scenario) => withParams(scenario, disable) }),
    happened,
  };
}

function withParams(scenario: Scenario, params: Partial<Workload>): Scenario {
  const changes = Object.entries(params).map(([name, value]) => {
    const old: unknown = Reflect.get(scenario.workload, name);
    return [name, Array.isArray(old) ? old.concat(value) : value] as const;
  });
  return { ...scenario, workload: { ...scenario.workload, ...Object.fromEntries(changes) } };
}

function definitionOf(feature: string): Definition {
  const definition = DEFINITIONS.get(feature);
  assert(definition !== undefined, `there is a feature ${feature}`);
  return definition;
}

/** The features of `scenario.features` that are on in this run. */
export function drawFeatures(
  decisions: Decisions,
  { features = [], featureRarity = 1 }: Scenario,
): readonly string[] {
  return features.filter((feature) => {
    const definition = definitionOf(feature);
    const isDefault = definition.disable !== undefined;
    const share =
      definition.chance / (isDefault || COMMON_FEATURES.includes(feature) ? 1 : featureRarity);
    const drawn = chance(seededDraws(decisions, `knob/feature/${feature}`), share);
    return settle(decisions, `feature/${feature}`, drawn, isDefault);
  });
}

export const withFeatures = (scenario: Scenario, enabled: readonly string[]): Scenario =>
  (scenario.features ?? []).reduce((changed, feature) => {
    const { enable, disable } = definitionOf(feature);
    return (enabled.includes(feature) ? enable : disable)?.(changed) ?? changed;
  }, scenario);

/** Also reports the features that a swarm does not draw, if they happened. */
export function featureUses(
  world: World,
  { features }: Scenario,
  enabled: readonly string[],
): FeatureUses {
  if (features === undefined) return {};
  return Object.fromEntries(
    SWARM_FEATURES.flatMap((feature): [string, FeatureUse][] => {
      if (features.includes(feature) && !enabled.includes(feature)) return [[feature, "off"]];
      if (hasHappened(world, definitionOf(feature))) return [[feature, "happened"]];
      return features.includes(feature) ? [[feature, "unused"]] : [];
    }),
  );
}

function hasHappened(world: World, { happened }: Definition): boolean {
  if (typeof happened === "function") return happened(world);
  if (typeof happened === "string") return world.checks.counts.has(happened);
  return [...historyOf(world).counts].some(([kind, { ok }]) => ok > 0 && happened.test(kind));
}
