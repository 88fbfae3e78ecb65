/**
 * What a member of the placement driver is told when it starts. Times are milliseconds of the
 * monotonic clock.
 */
import { assert } from "../base/assert.ts";
import type { PeerId } from "../base/ids.ts";
import type { SharedConfig } from "../raft/config.ts";
import { DEFAULT_LSM } from "../storage/lsm/config.ts";
import type { StorageConfig } from "../storage/types.ts";
import type { Member } from "./types.ts";
import { type FeatureLevel, LATEST_LEVEL } from "../base/features.ts";
import { DEFAULT_SCHEDULERS, type SchedulerName } from "./policy/policy.ts";
import type { Settings } from "./policy/settings.ts";

export interface PlacementConfig {
  /** The members that found the group, in ascending order of id; the same on each. */
  readonly members: readonly Member[];
  /** Which of them this one is. */
  readonly id: PeerId;
  /**
   * Seeds the election timeouts, and the number of the directory if that is empty. Different on
   * each member and at each start.
   */
  readonly seed: number;
  /**
   * Where the cluster id is drawn from, should this member be the first leader of a new cluster.
   */
  readonly clusterIdSeed: bigint;
  readonly raft: SharedConfig;
  readonly storage: StorageConfig;
  /** How many voters a region is to have, unless the cluster's own configuration says. */
  readonly maxReplicas: number;
  /**
   * The stores' labels that say where they are, outermost first: replicas are kept apart by them.
   */
  readonly locationLabels: readonly string[];
  /** How far ahead of the last timestamp the stored window reaches. */
  readonly windowMs: number;
  /** The wall clock may be a test's fake one. Only for data that ends with its process. */
  readonly allowsFakeClock?: boolean;
  /** Every earlier leader had this `windowMs`, so a window of unknown length is not longer. */
  readonly hasFixedWindow?: boolean;
  /** The only store and all clients stop with this member, and use only its timestamps. */
  readonly isEmbedded?: boolean;
  /** How many ids are reserved at a time. */
  readonly idBatch: number;
  /** How long a call waits for the leader to become able to answer. */
  readonly holdMs: number;
  /** A store silent for longer gets no new peers. */
  readonly storeDisconnectedMs: number;
  /** A store silent for longer has its peers replaced. */
  readonly storeDownMs: number;
  /** Scheduling settings from the configuration file. */
  readonly schedule?: Partial<Settings>;
  /** The schedulers that run unless they were removed online; none if absent. */
  readonly schedulers?: readonly SchedulerName[];
  /** Keyspaces that the leader creates if they are missing. */
  readonly keyspaces?: readonly string[] | undefined;
  /** The longest that a step of an operator may take. */
  readonly operatorMs: number;
  /** How many applied entries make a checkpoint worth its while. */
  readonly checkpointEntries: number;
  /** Bytes of the catalog that one step encodes or decodes for a checkpoint or snapshot. */
  readonly chunkBytes?: number;
  /** With an empty directory, join a running cluster. `members` then holds only this member. */
  readonly joins?: boolean;
  /** `binary_version` of the members. */
  readonly version: string;
  /** The highest feature level that this member supports; by default that of the build. */
  readonly maxLevel?: FeatureLevel;
}

/** How often a member must be told that time passes, at least. */
export const TICK_MS = 50;

/** Everything that is not a member's own. */
export const DEFAULT_CONFIG: Omit<PlacementConfig, "members" | "id" | "seed" | "clusterIdSeed"> = {
  raft: {
    heartbeatMs: 100,
    electionMs: 1_000,
    leaseMs: 800,
    maxAppendBytes: 1 << 20,
    maxApplyBytes: 1 << 20,
    maxInflightMessages: 64,
    maxInflightBytes: 16 << 20,
    maxUncommittedBytes: 16 << 20,
  },
  storage: {
    segmentBytes: 8 << 20,
    preallocateBytes: 64 << 10,
    sliceBytes: 1 << 20,
    lsm: DEFAULT_LSM,
  },
  maxReplicas: 3,
  locationLabels: [],
  windowMs: 1_000,
  idBatch: 1_000,
  holdMs: 1_000,
  storeDisconnectedMs: 20_000,
  storeDownMs: 30 * 60_000,
  schedulers: DEFAULT_SCHEDULERS,
  operatorMs: 10 * 60_000,
  checkpointEntries: 1_000,
  version: "v8.5.0",
};

/** Fails on a configuration that no correct caller makes. */
export function assertConfig(config: PlacementConfig): void {
  const ids = config.members.map((member) => member.id);
  assert(ids.includes(config.id), "a member is one of the members");
  assert(
    ids.every((id, i) => i === 0 || ids[i - 1]! < id),
    "members are in ascending order, each once",
  );
  assert(config.clusterIdSeed >= 0n, "a cluster id seed is not negative");
  assert(config.maxReplicas > 0, "a region has a replica");
  assert(config.windowMs >= 2, "a window has room for a grant");
  assert(config.idBatch > 0, "a batch of ids is not empty");
  assert(config.checkpointEntries > 0, "checkpoints have entries between them");
}

export const maxLevelOf = (config: PlacementConfig): FeatureLevel =>
  config.maxLevel ?? LATEST_LEVEL;

export const chunkBytesOf = (config: PlacementConfig): number => config.chunkBytes ?? 16 << 10;
