/**
 * Feature levels: which log entries, messages, fields and file formats a cluster may use.
 *
 * The placement driver replicates the cluster's level and raises it when every member and every
 * store supports the higher one. It never falls. A node always reads everything that its build
 * knows, because it may learn of a new level later than its peers. It writes or sends something new
 * only where `allows` says so for the level that it knows.
 */

/** The feature level is also the version of the protocol between nodes. */
export type FeatureLevel = number;

/** The level of release 0.1.0, and of a node or a catalog that has recorded none. */
export const BASE_LEVEL: FeatureLevel = 1;
/** The highest level that this build supports. */
export const LATEST_LEVEL: FeatureLevel = 12;

/** The level that each feature needs. That of a released feature never changes. */
const FEATURES = {
  /** PD writes and sends its catalog as named sections in chunks, instead of one tuple. */
  catalog_sections: 2,
  /** Members can join and leave PD, and tell each other their addresses. */
  placement_membership: 2,
  /** Settings, rules and schedulers can be changed online, and are stored in the catalog. */
  replicated_config: 2,
  /** PD runs its patrol and schedulers, which need the stores' load reports and split orders. */
  scheduling: 2,
  /** PD orders merges, regions log them, and stores drop the tombstones of old replicas. */
  region_merge: 2,
  /** Stores exchange hibernate requests, and idle regions stop their ticks and heartbeats. */
  hibernation: 2,
  /** A store that is below its reserve of space sends `disk_full` to the other stores. */
  space_reclamation: 2,
  /** PD keeps etcd's keys and leases in its catalog, and serves calls on them. */
  etcd: 2,
  /** Stores accept imports, which write committed versions without a transaction. */
  ingestion: 2,
  /** Stores accept shared pessimistic locks, whose record lists several holders. */
  shared_locks: 2,
  /** PD accepts the commands of unsafe recovery, and those that rebuild a lost catalog. */
  disaster_recovery: 2,
  /** PD keeps keyspaces in its catalog, and stores may use API version 2. */
  keyspaces: 2,
  /** A store forwards `UnsafeDestroyRange` to the leaders of its regions. */
  destroy_range_forwarding: 3,
  /** Stores and PD record each other's progress, to detect a directory restored from a copy. */
  directory_marks: 3,
  /** A log segment may end in zeros, which later batches overwrite. */
  log_preallocation: 3,
  /** A large table has a partitioned index and filter (table version 2). */
  partitioned_tables: 3,
  /** A leader sends `peer_removed` as soon as it has applied the removal of a peer. */
  removal_notices: 3,
  /** Every keyspace publishes its transaction safe point as an etcd key, not only those of TiDB. */
  keyspace_safe_point_keys: 3,
  /** Stores serve the change feed, and mark the log entries that ingest or delete a range. */
  change_feed: 3,
  /** A scan can report the changes since a timestamp, which serializable isolation needs. */
  change_scans: 3,
  /** PD stores the access policy, and stores fetch and enforce it. */
  permissions: 3,
  /** PD stores settings that expire after a given time. */
  temporary_settings: 3,
  /** An import reaches the followers as tables, and the log has only an entry that ingests them. */
  table_ingestion: 3,
  /** A snapshot may consist of the sender's existing tables, which may overlap. */
  whole_table_snapshots: 3,
  /** The catalog keeps the ids of removed stores after their tombstones are deleted. */
  removed_stores: 4,
  /** Keepalives between stores renew leases, so a region serves requests while it hibernates. */
  leader_leases: 4,
  /** Small Raft appends and responses for one store share one message. */
  append_batches: 4,
  /** The unchanged regions of a store share one resolved timestamp, which is sent once. */
  shared_resolved_ts: 4,
  /** A transactional put may have an expiry time, which its lock and write records store. */
  expiry: 4,
  /** A stored timestamp window includes the oracle's offset from the wall clock. */
  clock_offset: 5,
  /** PD's members send each other their wall clocks, and the oracle follows the median. */
  member_clocks: 5,
  /** A store tells PD that it has values that expire, so that PD refuses older backup tools. */
  expiry_reports: 5,
  /** A follower states and stores the length of its promise, so election timeouts may differ. */
  promise_lengths: 5,
  /** A stored timestamp window includes its length, and what is known of a slow clock. */
  window_lengths: 6,
  /** The manifest has each table's timestamps and garbage, and the last level may be compressed. */
  table_summaries: 6,
  /** A snapshot keeps a region's sorted runs separate, and the receiver gives each a level. */
  snapshots_by_run: 6,
  /** Stores build a backup's data files, and replicas record the newest delete that GC removed. */
  store_backups: 6,
  /** An import may upload a backup's data file, which the store turns into tables. */
  file_restores: 6,
  /** The transport acknowledges each piece of a table and each chunk of a catalog. */
  piece_receipts: 7,
  /** A backup leaves a mark in each region through the log, which the next increment checks. */
  backup_marks: 7,
  /** A `RawBatchPut` may upload a data file of a raw backup, which becomes tables. */
  raw_file_restores: 7,
  /** Stores collect at a client's GC safe point only after PD has resolved the locks below it. */
  checked_safe_points: 7,
  /**
   * A region records the raw writes that it has applied, so a repeated one has no second effect.
   */
  applied_writes: 7,
  /** A watch may ask a store for a round of resolved timestamps. */
  requested_rounds: 8,
  /** PD's catalog records the new URLs of a member that has moved. */
  member_moves: 9,
  /** A follower appends an ingest entry only with its tables, and asks its leader for them. */
  required_tables: 9,
  /** The manifest lists unreadable tables, and unsafe recovery keeps what is still readable. */
  unreadable_tables: 9,
  /** An empty file records how far the log and the manifest must reach. */
  marker_file: 9,
  /** One event answers a request for a round for all idle subscriptions of the watch. */
  resolve_all: 9,
  /**
   * The manifest records the verification of tables, and a leader refuses a repair that it cannot
   * serve.
   */
  table_verification: 10,
  /** A store's log has the oracle's time before any commit that its last mark does not cover. */
  logged_oracle_time: 11,
  /** Raw calls neither return nor change the entries of transactions, and the reverse. */
  separate_kinds: 12,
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
