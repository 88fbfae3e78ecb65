/**
 * A schedule names messages by their numbers, so it replays only with the behaviour and the
 * configuration that the simulator had at the schedule's feature level. This file lists how those
 * differ from today's.
 */
import { BASE_LEVEL } from "../engine/base/features.ts";
import type { PlacementConfig } from "../engine/placement/config.ts";
import { MAX_STORE_LIMIT } from "../engine/placement/policy/settings.ts";
import type { StoreConfig } from "../engine/store/types.ts";
import type { Schedule } from "./decisions/schedule.ts";
import type { Knobs } from "./kernel/knobs.ts";

/** Simulated behaviour, and the lowest feature level whose schedules were saved with it. */
const FIRST_LEVELS = {
  "PD client": 2,
  "timestamp batching": 2,
  "GC workers": 2,
  "fault suspension": 2,
  "balance limits": 2,
  "timed work": 3,
  "run lengths": 3,
  "snapshot reads in transfers": 3,
  "destroyed ranges": 3,
  "stale page cache": 4,
  "small limits": 4,
  variants: 4,
  "client retry timing": 4,
  "timestamp validation": 4,
  "GC clock bound": 4,
  "watch variations": 4,
  "backups of large commits": 4,
  "BR reads in parts": 4,
  "final tasks": 4,
  "refusals of tools": 4,
} as const;

export type Behaviour = keyof typeof FIRST_LEVELS;

/** False only in the replay of a schedule that was saved before `behaviour` existed. */
export const simulates = (
  { featureLevel }: Pick<Knobs, "featureLevel">,
  behaviour: Behaviour,
): boolean => featureLevel >= FIRST_LEVELS[behaviour];

/** For `simulates`, before the knobs are drawn. */
export const levelOf = ({ settings }: Schedule): Pick<Knobs, "featureLevel"> => ({
  featureLevel: Number(settings?.["featureLevel"] ?? Infinity),
});

/** The feature level of release 0.2.0. */
const LAST_OLD_LEVEL = 2;

const isOldSchedule = (schedule: Schedule): boolean =>
  levelOf(schedule).featureLevel <= LAST_OLD_LEVEL;

/** Usual values that have changed since. */
export const oldUsualKnobs = (schedule: Schedule): Partial<Knobs> =>
  isOldSchedule(schedule) ? { spaceCheckMs: 0 } : {};

/** Settings that were not drawn. Undefined for a newer schedule. */
export function oldKnobs(
  schedule: Schedule,
  {
    faults,
  }: {
    readonly faults: readonly { readonly type: string }[];
  },
): Partial<Knobs> | undefined {
  if (!isOldSchedule(schedule)) return undefined;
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

export function storeConfigAtLevel(today: StoreConfig, knobs: Knobs): StoreConfig {
  if (knobs.featureLevel > 3) return today;
  const config: StoreConfig = {
    ...today,
    maxTs: { ...today.maxTs, trustsRequests: true },
    pessimistic: { ...today.pessimistic, dropsLatchedLocks: true },
  };
  return knobs.featureLevel > LAST_OLD_LEVEL ? config : oldStoreConfig(config, knobs);
}

export function placementConfigAtLevel(today: PlacementConfig, knobs: Knobs): PlacementConfig {
  if (knobs.featureLevel > 3) return today;
  const config: PlacementConfig = { ...today, driftsFromClock: true };
  return knobs.featureLevel > LAST_OLD_LEVEL ? config : oldPlacementConfig(config, knobs);
}

function oldStoreConfig(config: StoreConfig, knobs: Knobs): StoreConfig {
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

function oldPlacementConfig(config: PlacementConfig, knobs: Knobs): PlacementConfig {
  if (knobs.balances) return { ...config, buriesDrained: false };
  const schedule = {
    ...config.schedule,
    "default-add-peer-limit": MAX_STORE_LIMIT,
    "default-remove-peer-limit": MAX_STORE_LIMIT,
  };
  return { ...config, buriesDrained: false, schedulers: [], schedule };
}

/** The features that the swarm drew. */
export const OLD_FEATURES: readonly string[] = [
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

export const drawsFeature = (schedule: Schedule, feature: string): boolean =>
  !isOldSchedule(schedule) ||
  (levelOf(schedule).featureLevel > BASE_LEVEL && OLD_FEATURES.includes(feature));
