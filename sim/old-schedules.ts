/**
 * A schedule saved by release 0.1.0 or 0.2.0 replays with the configuration that the simulator had
 * then. This file lists how that differs from today's.
 */
import { BASE_LEVEL } from "../engine/base/features.ts";
import type { PlacementConfig } from "../engine/placement/config.ts";
import { MAX_STORE_LIMIT } from "../engine/placement/policy/settings.ts";
import type { StoreConfig } from "../engine/store/types.ts";
import type { Schedule } from "./decisions/schedule.ts";
import type { Knobs } from "./kernel/knobs.ts";
import type { SwarmFeature } from "./feature-names.ts";

/** The feature level of release 0.2.0. */
const LAST_OLD_LEVEL = 2;

export const isOldSchedule = ({ settings }: Schedule): boolean =>
  Number(settings?.["featureLevel"] ?? Infinity) <= LAST_OLD_LEVEL;

export const replaysOldSchedule = ({ featureLevel }: Knobs): boolean =>
  featureLevel <= LAST_OLD_LEVEL;

/** True for a schedule of release 0.3.0 or earlier. */
export const replaysLevel3 = ({ featureLevel }: Pick<Knobs, "featureLevel">): boolean =>
  featureLevel <= 3;

/** Usual values that have changed since. */
export const OLD_USUAL: Partial<Knobs> = { spaceCheckMs: 0 };

/** Settings that were not drawn. */
export function oldKnobs({
  faults,
}: {
  readonly faults: readonly { readonly type: string }[];
}): Partial<Knobs> {
  const merges = faults.some(({ type }) => type === "merge_region");
  return {
    productionTimers: false,
    compactionFilter: true,
    resolvedTs: true,
    hibernates: true,
    oneWayMerges: false,
    schedulers: true,
    rawBorders: !merges,
    compressFrom: 2,
    ...(merges ? {} : { mergeIntervalMs: 3_600_000 }),
  };
}

export function oldStoreConfig(config: StoreConfig, knobs: Knobs): StoreConfig {
  const { space, split, reads, storage } = config;
  const reclaims = space.checkMs > 0;
  return {
    ...config,
    space: reclaims ? space : { ...space, gcSpeedup: 1 },
    split: knobs.featureLevel === BASE_LEVEL ? { ...split, rawBorders: true } : split,
    ...(reads && { reads: { ...reads, resumeWork: reads.stepWork } }),
    storage: reclaims ? { ...storage, lsm: { ...storage.lsm, compressFrom: 7 } } : storage,
  };
}

export function oldPlacementConfig(config: PlacementConfig, knobs: Knobs): PlacementConfig {
  if (knobs.balances) return { ...config, buriesDrained: false };
  const schedule = {
    ...config.schedule,
    "default-add-peer-limit": MAX_STORE_LIMIT,
    "default-remove-peer-limit": MAX_STORE_LIMIT,
  };
  return { ...config, buriesDrained: false, schedulers: [], schedule };
}

/** The features that the swarm drew. */
export const OLD_FEATURES: readonly SwarmFeature[] = [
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
];

/**
 * Whether the run replays a schedule saved by release 0.1.0. Its nodes then make that release's
 * calls to the placement driver, because the schedule names messages by their numbers.
 */
export const replaysFirstRelease = ({ featureLevel }: Knobs): boolean =>
  featureLevel === BASE_LEVEL;

/** Schedules saved at lower levels were recorded without costs, and without their faults. */
const FIRST_TIMED_LEVEL = 3;

export const allowsTiming = ({ featureLevel }: Knobs): boolean => featureLevel >= FIRST_TIMED_LEVEL;
