/** The features that a swarm switches on and off (`swarm-features.ts`). */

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
  "log backup",
  "restore in place",
  "mixed versions",
  "coprocessor",
  "flashback",
  "range deletion",
  "shared locks",
  "plugins",
  "etcd",
  "GC barriers",
  "rare reads",
  "direct calls",
  "change feed",
  "permissions",
  "encryption",
  "keyspaces",
  "BR",
  "serializable",
] as const;

export type SwarmFeature = (typeof SWARM_FEATURES)[number];
