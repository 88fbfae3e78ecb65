/**
 * Feature levels: which log entries, messages, fields and file formats a cluster may use.
 *
 * The placement driver replicates the cluster's level and raises it when every member and every
 * store supports the higher one. It never falls. A node always reads everything that its build
 * knows, because it may learn of a new level later than its peers. It writes or sends something new
 * only where `allows` says so for the level that it knows.
 *
 * A node opens the files of every level, but never writes or speaks a level below `OLDEST_LEVEL`.
 */

/** The feature level is also the version of the protocol between nodes. */
export type FeatureLevel = number;

/** The level of release 0.1.0, and of a node or a catalog that has recorded none. */
export const BASE_LEVEL: FeatureLevel = 1;
/** The lowest level that a node of this build writes and speaks. Release 0.11.0 began it. */
export const OLDEST_LEVEL: FeatureLevel = 11;
/** The highest level that this build supports. */
export const LATEST_LEVEL: FeatureLevel = 14;

/** The level that each feature needs. That of a released feature never changes. */
const FEATURES = {
  // These decide how an older file is read, or what an older entry of PD's log does. They must
  // stay: a member that replays the log has to reach the catalog of the others' checkpoints.
  /** A log segment may end in zeros, which later batches overwrite. */
  log_preallocation: 3,
  /** A rebuilt catalog's etcd revisions begin above those of the lost one. */
  directory_marks: 3,
  /** Every keyspace publishes its transaction safe point as an etcd key, not only those of TiDB. */
  keyspace_safe_point_keys: 3,
  /** The catalog keeps the ids of removed stores after their tombstones are deleted. */
  removed_stores: 4,
  /** PD's members send each other their wall clocks, and the oracle follows the median. */
  member_clocks: 5,
  /** Stores collect at a client's GC safe point only after PD has resolved the locks below it. */
  checked_safe_points: 7,

  // Only clients and tools ask for these. They also meet TiKV, which names no level, and they back
  // up an older cluster before its upgrade.
  /** PD keeps etcd's keys and leases in its catalog, and serves calls on them. */
  etcd: 2,
  /** Stores accept imports, which write committed versions without a transaction. */
  ingestion: 2,
  /** Stores serve the change feed, and mark the log entries that ingest or delete a range. */
  change_feed: 3,
  /** A scan can report the changes since a timestamp, which serializable isolation needs. */
  change_scans: 3,
  /** PD stores the access policy, and stores fetch and enforce it. */
  permissions: 3,
  /** A transactional put may have an expiry time, which its lock and write records store. */
  expiry: 4,
  /** Stores build a backup's data files, and replicas record the newest delete that GC removed. */
  store_backups: 6,
  /** A backup leaves a mark in each region through the log, which the next increment checks. */
  backup_marks: 7,
  /** A region records the raw writes that it has applied, so a repeated one has no effect. */
  applied_writes: 7,

  // Nodes write and send these only once the cluster has their level.
  /** Raw calls neither return nor change the entries of transactions, and the reverse. */
  separate_kinds: 12,
  /** A raw scan may name the stand-in's region, which stands for a route that covers all keys. */
  whole_routes: 12,
  /** A scan can count its keys, and a prewrite can delete the keys of a range. */
  range_calls: 12,
  /** Nodes refuse the clients and commands of releases before 0.13.0. */
  oldest_client: 13,
  /** PD's catalog keeps the leader priorities of its members. */
  leader_priorities: 14,
  /** Every leader of PD obeys a stored `strictly-match-label`. */
  strict_labels: 14,
  /** Tables have blocks of zstd, and their descriptions say so. */
  zstd_tables: 14,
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

/** The least that a peer of this build supports. */
export const OLDEST_LEVELS: PeerLevels = { active: OLDEST_LEVEL, supported: OLDEST_LEVEL };

/** Says why this build cannot work with a node or a cluster. Release 0.1.0 names the level 0. */
export const tooOld = (subject: string, level: FeatureLevel): string =>
  `${subject} is at feature level ${Math.max(BASE_LEVEL, level)}, and this release needs level ${OLDEST_LEVEL}`;

export const UPGRADE_WAYS =
  "Either stop all nodes of the cluster and then start them all with this release, or first upgrade node by node to release 0.13.0";

/**
 * A store announces the highest level that it supports in `metapb.Store.git_hash`, because a
 * placement driver of the base level keeps that field and would drop a new one.
 */
export const buildTag = (supported: FeatureLevel): string => `rutile-level-${supported}`;

export function levelOfTag(tag: string): FeatureLevel {
  const digits = /^rutile-level-([1-9]\d{0,2})$/.exec(tag)?.[1];
  return digits === undefined ? BASE_LEVEL : Number(digits);
}

/** TiKV registers the hash of its commit. Rutile registers a `buildTag`, and 0.1.0 nothing. */
export const isTikvBuild = (tag: string): boolean => tag !== "" && !tag.startsWith("rutile");
