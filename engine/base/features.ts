/**
 * Feature levels: which log entries, messages, fields and file formats a cluster may use.
 *
 * The placement driver replicates the cluster's level and raises it when every member and every
 * store supports the higher one. It never falls. A node always reads everything that its build
 * knows, because it may learn of a new level later than its peers. It writes or sends something new
 * only where `allows` says so for the level that it knows.
 */

/** Also the version of the protocol between nodes. */
export type FeatureLevel = number;

/** The level of release 0.1.0, and of a node or a catalog that has recorded none. */
export const BASE_LEVEL: FeatureLevel = 1;
/** The highest level that this build supports. */
export const LATEST_LEVEL: FeatureLevel = 7;

/** The level that each feature needs. That of a released feature never changes. */
const FEATURES = {
  catalog_sections: 2,
  placement_membership: 2,
  replicated_config: 2,
  scheduling: 2,
  region_merge: 2,
  hibernation: 2,
  space_reclamation: 2,
  clean_stop: 2,
  etcd: 2,
  ingestion: 2,
  shared_locks: 2,
  disaster_recovery: 2,
  keyspaces: 2,
  destroy_range_forwarding: 3,
  directory_marks: 3,
  log_preallocation: 3,
  partitioned_tables: 3,
  removal_notices: 3,
  keyspace_safe_point_keys: 3,
  change_feed: 3,
  change_scans: 3,
  permissions: 3,
  temporary_settings: 3,
  table_ingestion: 3,
  whole_table_snapshots: 3,
  removed_stores: 4,
  leader_leases: 4,
  append_batches: 4,
  shared_resolved_ts: 4,
  expiry: 4,
  clock_offset: 5,
  member_clocks: 5,
  expiry_reports: 5,
  promise_lengths: 5,
  window_lengths: 6,
  table_summaries: 6,
  snapshots_by_run: 6,
  store_backups: 6,
  file_restores: 6,
  piece_receipts: 7,
  backup_marks: 7,
  checked_safe_points: 7,
  applied_writes: 7,
} as const;

export type Feature = keyof typeof FEATURES;

export function allows(level: FeatureLevel, feature: Feature): boolean {
  return level >= FEATURES[feature];
}

/** What the transport knows of the sender of a message. */
export interface PeerLevels {
  /** The cluster's level as the sender knew it. The receiver adopts it before it reads on. */
  readonly active: FeatureLevel;
  /** The highest level that the sender supports. */
  readonly supported: FeatureLevel;
}

/** The levels of a node that announces none. */
export const BASE_LEVELS: PeerLevels = { active: BASE_LEVEL, supported: BASE_LEVEL };

/**
 * A store announces the highest level that it supports in `metapb.Store.git_hash`, because a
 * placement driver of the base level keeps that field and would drop a new one.
 */
export const buildTag = (supported: FeatureLevel): string =>
  supported === BASE_LEVEL ? "" : `rutile-level-${supported}`;

export function levelOfTag(tag: string): FeatureLevel {
  const digits = /^rutile-level-([1-9]\d{0,2})$/.exec(tag)?.[1];
  return digits === undefined ? BASE_LEVEL : Number(digits);
}
