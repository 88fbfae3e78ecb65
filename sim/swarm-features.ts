/**
 * Database features that each seed switches on or off independently, so that every combination
 * occurs. Each is a setting `feature/NAME`, which a schedule records and shrinking may remove.
 */
import { BASE_LEVEL } from "../engine/base/features.ts";
import { DEFAULT_SETTINGS } from "../engine/placement/policy/settings.ts";
import { type Decisions, seededDraws } from "./decisions/decisions.ts";
import { settle } from "./knobs.ts";
import type { World } from "./model.ts";
import { CERTAIN, chance } from "./random.ts";
import type { Fault, Scenario, Workload } from "./scenario.ts";
import type { CoveragePoint } from "./search/coverage.ts";

export const SWARM_FEATURES = [
  "GC",
  "snapshots",
  "stale reads",
  "follower reads",
  "splits",
  "merges",
  "balancing",
  "ingestion",
  "backup",
  "mixed versions",
] as const;

export type SwarmFeature = (typeof SWARM_FEATURES)[number];

/** What became of a feature in one run. `unused`: it was on and did not happen. */
export type FeatureUse = "off" | "unused" | "happened";
export type FeatureUses = Readonly<Partial<Record<SwarmFeature, FeatureUse>>>;

interface Definition {
  /** In millionths. */
  readonly chance: number;
  readonly enable?: (scenario: Scenario) => Scenario;
  /**
   * Set for a feature that the scenario has as written. It is on in a schedule that does not name
   * it, so schedules saved before features were drawn keep their meaning.
   */
  readonly disable?: (scenario: Scenario) => Scenario;
  readonly happened: (world: World) => boolean;
}

const withWorkload =
  (changes: Partial<Workload>) =>
  (scenario: Scenario): Scenario => ({
    ...scenario,
    workload: { ...scenario.workload, ...changes },
  });

const withFault = (scenario: Scenario, fault: Fault): Scenario => ({
  ...scenario,
  faults: [...scenario.faults, fault],
});

const hasReached =
  (point: CoveragePoint) =>
  (world: World): boolean =>
    world.coverage.has(point);

const hasSucceeded =
  (operation: RegExp) =>
  (world: World): boolean =>
    [...world.checks.history.counts].some(([kind, { ok }]) => ok > 0 && operation.test(kind));

const DEFINITIONS: Readonly<Record<SwarmFeature, Definition>> = {
  GC: {
    chance: 500_000,
    enable: withWorkload({ collectors: 1 }),
    happened: hasReached("old version removed"),
  },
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
  "stale reads": {
    chance: 500_000,
    disable: withWorkload({ staleReads: false }),
    happened: hasReached("stale read served"),
  },
  "follower reads": {
    chance: 500_000,
    disable: withWorkload({ followerReads: false }),
    happened: hasReached("follower read served"),
  },
  // More likely, because merges, balancing and two-phase commit need several regions.
  splits: {
    chance: 800_000,
    disable: withWorkload({ splits: 0 }),
    happened: hasSucceeded(/^split$/),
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
      faults: scenario.faults.filter(({ type }) => type !== "merge_region"),
      knobs: { ...scenario.knobs, mergeIntervalMs: DEFAULT_SETTINGS["split-merge-interval"] },
    }),
    happened: hasReached("regions merged"),
  },
  balancing: {
    chance: 600_000,
    disable: ({ scheduling: _, ...scenario }) => scenario,
    happened: hasReached("balance operator finished"),
  },
  ingestion: {
    chance: 500_000,
    enable: withWorkload({ importers: 1 }),
    happened: ({ checks }) =>
      [...checks.authors.values()].some(
        ({ isIngestion, writes, told }) =>
          isIngestion === true && writes.size > 0 && told.type === "committed",
      ),
  },
  backup: {
    chance: 400_000,
    enable: withWorkload({ backups: 1 }),
    happened: hasSucceeded(/^backup: (full|incremental)/),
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
};

/** The features of `scenario.features` that are on in this run. */
export function drawFeatures(
  decisions: Decisions,
  { features = [] }: Scenario,
): readonly SwarmFeature[] {
  return features.filter((feature) => {
    const definition = DEFINITIONS[feature];
    const isDefault = definition.disable !== undefined;
    if (decisions.schedule.settings?.["featureLevel"] === BASE_LEVEL) return isDefault;
    const drawn = chance(seededDraws(decisions, `knob/feature/${feature}`), definition.chance);
    return settle(decisions, `feature/${feature}`, drawn, isDefault);
  });
}

export const withFeatures = (scenario: Scenario, enabled: readonly SwarmFeature[]): Scenario =>
  (scenario.features ?? []).reduce((changed, feature) => {
    const { enable, disable } = DEFINITIONS[feature];
    return (enabled.includes(feature) ? enable : disable)?.(changed) ?? changed;
  }, scenario);

export const featureUses = (
  world: World,
  { features = [] }: Scenario,
  enabled: readonly SwarmFeature[],
): FeatureUses =>
  Object.fromEntries(
    features.map((feature): [SwarmFeature, FeatureUse] => {
      if (!enabled.includes(feature)) return [feature, "off"];
      return [feature, DEFINITIONS[feature].happened(world) ? "happened" : "unused"];
    }),
  );
