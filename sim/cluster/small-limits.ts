/**
 * Limits and periods that have no knob, and whose defaults a run never reaches. Each is a setting
 * with the path of its field as its name. The value 0 leaves the field as it is.
 */
import { type Decisions, seededDraws, settle } from "../base/decisions/decisions.ts";
import type { FieldOverrides, Knobs } from "../kernel/knobs.ts";
import { chance, pick } from "../base/random.ts";

type SmallValues = Readonly<Record<keyof FieldOverrides, readonly number[]>>;

const LIMITS: SmallValues = {
  "store.maxElections": [1, 2],
  "store.limits.maxVisits": [1, 3],
  "store.limits.maxPolls": [1, 2],
  "store.limits.maxHeartbeats": [1],
  "store.limits.maxSettled": [1, 2],
  "store.limits.maxWithdrawals": [1],
  "store.limits.maxFeedScans": [1, 2],
  "store.limits.maxReadTasks": [2, 8],
  "store.limits.maxIngestions": [1],
  "store.region.maxSnapshots": [1, 2],
  "store.region.manyEntries": [1, 4],
  "store.split.atOnce": [1, 10],
  "store.space.logBytes": [4000],
  "store.load.splitQps": [30],
  "store.load.splitBytesPerSecond": [20_000],
  "store.load.bulkBytesPerSecond": [100_000],
  "store.pessimistic.regionBytes": [100, 300],
  "store.pessimistic.storeBytes": [100, 500],
  "store.feed.quotaBytes": [8000],
  "placement.chunkBytes": [60, 300],
  "placement.schedule.max-snapshot-count": [1],
  "placement.schedule.max-pending-peer-count": [1],
  "placement.schedule.leader-schedule-limit": [1],
  "placement.schedule.region-schedule-limit": [1],
  "placement.schedule.hot-region-schedule-limit": [1],
  "placement.schedule.hot-region-cache-hits-threshold": [1],
  "placement.schedule.merge-schedule-limit": [1],
  "placement.schedule.max-merge-region-keys": [10],
};

/** From shorter than what each waits for, to as long as a fault. */
const PERIODS: SmallValues = {
  "store.collection.pollMs": [200, 3000],
  "store.collection.graceMs": [300, 1500],
  "store.split.checkMs": [100, 3000],
  "store.load.detectMs": [1000],
  "store.load.inspectMs": [20, 500],
  "store.throttle.lineMs": [50, 300],
  "store.pessimistic.wakeDelayMs": [1, 300],
  "store.feed.stallMs": [100, 500],
  "store.maxTs.syncMs": [300, 2000],
  "store.region.readTimeoutMs": [200, 600],
  "store.region.downAfterMs": [2500],
  "placement.holdMs": [200],
  "placement.schedule.patrol-region-interval": [1, 200],
};

/**
 * Sizes below which the engine takes a simpler path. They hold for a whole run: restarts draw their
 * settings by position, so another one there would change existing schedules.
 */
const THRESHOLDS: SmallValues = {
  "store.region.manyTombstones": [1, 2],
  "store.collection.fewEntries": [1, 4],
  "store.storage.lsm.smallMergeBytes": [1, 1000],
  "store.load.saturation": [0.002],
  "store.load.lightWork": [1],
  "store.load.samplesPerPart": [4],
  "store.load.minGain": [0.1],
};

/** Only a scenario sets these, because its workload must know the value. */
const NEVER_DRAWN = ["store.region.maxEntryBytes"];

/** The chance that a seed has small limits, and then that each limit is small, in millionths. */
const [SEED_CHANCE, FIELD_CHANCE] = [500_000, 300_000];

export const smallValuesOf = ({ productionTimers }: Knobs): SmallValues =>
  productionTimers ? LIMITS : { ...LIMITS, ...PERIODS };

const overridesOf = (knobs: Knobs): SmallValues => ({ ...smallValuesOf(knobs), ...THRESHOLDS });

/**
 * The overrides among the knobs that a scenario sets. Only overrides have a dotted path as name.
 */
export const fixedOverrides = (given: Partial<Knobs>): FieldOverrides =>
  Object.fromEntries(
    Object.entries(given).filter(([name]) => name.includes(".")),
  ) as FieldOverrides;

export function withSmallLimits(decisions: Decisions, knobs: Knobs): Knobs {
  const hasAny = chance(seededDraws(decisions, "knob/small limits"), SEED_CHANCE);
  const drawn = Object.entries(overridesOf(knobs)).map(([path, values]) => {
    const random = seededDraws(decisions, `knob/${path}`);
    const value = hasAny && chance(random, FIELD_CHANCE) ? pick(random, values) : 0;
    return [path, settle(decisions, path, value, 0)] as const;
  });
  return { ...knobs, ...Object.fromEntries(drawn.filter(([, value]) => value > 0)) };
}

export function withOverrides<Config extends object>(
  server: "store" | "placement",
  config: Config,
  knobs: Knobs,
): Config {
  const paths = [...Object.keys(overridesOf(knobs)), ...NEVER_DRAWN] as (keyof FieldOverrides)[];
  return paths.reduce((changed, path) => {
    const value = knobs[path] ?? 0;
    return value > 0 && path.startsWith(server)
      ? withField(changed, path.split(".").slice(1), value)
      : changed;
  }, config);
}

const withField = <T extends object>(
  record: T,
  [name, ...rest]: readonly string[],
  value: number,
): T => ({
  ...record,
  [name!]: rest.length === 0 ? value : withField(Reflect.get(record, name!) as object, rest, value),
});
