/**
 * Database features that each seed switches on or off independently, so that every combination
 * occurs. Each is a setting `feature/NAME`, which a schedule records and shrinking may remove.
 */
import { DEFAULT_SETTINGS } from "../engine/placement/policy/settings.ts";
import { type Decisions, seededDraws, settle } from "./decisions/decisions.ts";
import type { World } from "./kernel/world.ts";
import { CERTAIN, chance } from "./random.ts";
import type { Scenario } from "./scenario.ts";
import { type CoveragePoint, coverageOf } from "./coverage-points.ts";
import type { CheckName } from "./checkers/verdict.ts";
import type { ApplicationKind, Workload } from "./workloads/spec.ts";
import { archivesOf } from "./checkers/version-archive.ts";
import { historyOf } from "./checkers/history.ts";
import { transactionAuthors } from "./checkers/authors.ts";
import type { Fault } from "./faults/fault-event.ts";
import { SWARM_FEATURES, type SwarmFeature } from "./feature-names.ts";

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

const withApplications =
  (...kinds: readonly ApplicationKind[]) =>
  (scenario: Scenario): Scenario =>
    withWorkload({ applications: [...(scenario.workload.applications ?? []), ...kinds] })(scenario);

const withFault = (scenario: Scenario, fault: Fault): Scenario => ({
  ...scenario,
  faults: [...scenario.faults, fault],
});

const hasReached =
  (point: CoveragePoint) =>
  (world: World): boolean =>
    coverageOf(world).has(point);

const hasSucceeded =
  (operation: RegExp) =>
  (world: World): boolean =>
    [...historyOf(world).counts].some(([kind, { ok }]) => ok > 0 && operation.test(kind));

const hasPassed =
  (check: CheckName) =>
  (world: World): boolean =>
    world.checks.counts.has(check);

/** Of a feature that adds clients, which make a run more expensive. */
const CLIENTS_CHANCE = 300_000;

const DEFINITIONS: Readonly<Record<SwarmFeature, Definition>> = {
  GC: {
    chance: 500_000,
    enable: withWorkload({ collectors: 1 }),
    // Only the audit of recorded transactions can tell which versions were removed.
    happened: (world) =>
      coverageOf(world).has(
        archivesOf(world).versionArchive === undefined
          ? "garbage collected"
          : "old version removed",
      ),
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
  ingestion: {
    chance: 500_000,
    enable: withWorkload({ importers: 1 }),
    happened: (world) =>
      [...transactionAuthors(world).values()].some(
        ({ isIngestion, writes, told }) =>
          isIngestion === true && writes.size > 0 && told.type === "committed",
      ),
  },
  backup: {
    chance: 400_000,
    enable: withWorkload({ backups: 1 }),
    happened: hasSucceeded(/^backup: (full|incremental)/),
  },
  "log backup": {
    chance: CLIENTS_CHANCE,
    enable: withWorkload({ logBackups: 1 }),
    happened: hasSucceeded(/^log backup: point/),
  },
  "restore in place": {
    chance: CLIENTS_CHANCE,
    enable: withWorkload({ replacers: 1 }),
    happened: hasSucceeded(/^restore in place/),
  },
  BR: {
    chance: CLIENTS_CHANCE,
    enable: withWorkload({ brUsers: 1 }),
    happened: hasSucceeded(/^BR: (full|incremental)/),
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
  coprocessor: {
    chance: CLIENTS_CHANCE,
    enable: withWorkload({ tableUsers: 2 }),
    happened: hasPassed("queries"),
  },
  flashback: {
    chance: CLIENTS_CHANCE,
    enable: withWorkload({ flashbackUsers: 1 }),
    happened: hasSucceeded(/^rewind$/),
  },
  "range deletion": {
    chance: CLIENTS_CHANCE,
    enable: withWorkload({ rangeDeleters: 1 }),
    happened: hasSucceeded(/^delete ranges$/),
  },
  "shared locks": {
    chance: CLIENTS_CHANCE,
    enable: withWorkload({ sharedLockers: 2 }),
    happened: hasPassed("shared locks"),
  },
  plugins: {
    chance: CLIENTS_CHANCE,
    // Its client splits at raw keys. Transactional clients cannot decode raw boundaries.
    enable: (scenario) =>
      withWorkload({ pluginUsers: 1 })({
        ...scenario,
        knobs: { ...scenario.knobs, rawBorders: false },
      }),
    happened: hasSucceeded(/^plugin: (increment|put and list)$/),
  },
  etcd: {
    chance: CLIENTS_CHANCE,
    enable: withWorkload({ etcd: true }),
    happened: hasPassed("etcd revisions"),
  },
  "GC barriers": {
    chance: CLIENTS_CHANCE,
    enable: withWorkload({ barrierHolders: 1, collectors: 1 }),
    happened: hasSucceeded(/^read at a barrier$/),
  },
  "rare reads": {
    chance: CLIENTS_CHANCE,
    enable: withWorkload({ rareReaders: 1 }),
    happened: hasSucceeded(/^rare read: (latest|MVCC) get$/),
  },
  "direct calls": {
    chance: 300_000,
    enable: withWorkload({ directCalls: true }),
    happened: hasReached("direct get served"),
  },
  "change feed": {
    chance: CLIENTS_CHANCE,
    enable: withWorkload({ watchers: 2 }),
    happened: hasPassed("change feed"),
  },
  permissions: {
    chance: CLIENTS_CHANCE,
    enable: withWorkload({ users: true }),
    happened: hasPassed("permissions"),
  },
  encryption: {
    chance: 300_000,
    enable: (scenario) => ({ ...scenario, encrypted: true }),
    happened: hasPassed("encryption"),
  },
  serializable: {
    chance: CLIENTS_CHANCE,
    enable: withWorkload({ serializable: 3 }),
    happened: hasPassed("serializability"),
  },
  expiry: {
    chance: CLIENTS_CHANCE,
    enable: withApplications("expiry"),
    happened: hasSucceeded(/^expiry: (put|serializable)/),
  },
  "hot keys": {
    chance: CLIENTS_CHANCE,
    enable: withApplications("hot keys", "hot keys"),
    happened: hasPassed("hot keys"),
  },
  deleteRange: {
    chance: CLIENTS_CHANCE,
    enable: withApplications("deleteRange"),
    happened: hasPassed("deleteRange"),
  },
  "shared keys": {
    chance: CLIENTS_CHANCE,
    enable: withApplications("shared keys"),
    happened: hasPassed("shared keys"),
  },
  // Not drawn: API version 2 needs other clients, and has a swarm of its own.
  keyspaces: { chance: 0, happened: hasPassed("keyspaces") },
};

/** The features of `scenario.features` that are on in this run. */
export function drawFeatures(
  decisions: Decisions,
  { features = [], featureRarity = 1 }: Scenario,
): readonly SwarmFeature[] {
  return features.filter((feature) => {
    const definition = DEFINITIONS[feature];
    const isDefault = definition.disable !== undefined;
    const share = definition.chance / (isDefault ? 1 : featureRarity);
    const drawn = chance(seededDraws(decisions, `knob/feature/${feature}`), share);
    return settle(decisions, `feature/${feature}`, drawn, isDefault);
  });
}

export const withFeatures = (scenario: Scenario, enabled: readonly SwarmFeature[]): Scenario =>
  (scenario.features ?? []).reduce((changed, feature) => {
    const { enable, disable } = DEFINITIONS[feature];
    return (enabled.includes(feature) ? enable : disable)?.(changed) ?? changed;
  }, scenario);

/** Also reports the features that a swarm does not draw, if they happened. */
export function featureUses(
  world: World,
  { features }: Scenario,
  enabled: readonly SwarmFeature[],
): FeatureUses {
  if (features === undefined) return {};
  return Object.fromEntries(
    SWARM_FEATURES.flatMap((feature): [SwarmFeature, FeatureUse][] => {
      if (features.includes(feature) && !enabled.includes(feature)) return [[feature, "off"]];
      if (DEFINITIONS[feature].happened(world)) return [[feature, "happened"]];
      return features.includes(feature) ? [[feature, "unused"]] : [];
    }),
  );
}
