/** The clients of a scenario, as data. */

export type ApplicationKind =
  "expiry" | "hot keys" | "hot keys without faults" | "deleteRange" | "shared keys";

export interface Workload {
  /** Clients on shared keys, and how they choose. */
  readonly registers: number;
  readonly mix: readonly (readonly [weight: number, kind: Kind])[];
  /** Reads sent to any replica, in millionths. */
  readonly replicaReads: number;
  readonly inserts: number;
  readonly timestamps: number;
  /** Clients of the bank. It has transactions, so the others, which are raw, must be none. */
  readonly bank: number;
  /** Clients whose transactions are recorded. They have the same needs as those of the bank. */
  readonly recorded: number;
  /** More recorded clients, which run serializable transactions. They need one of `recorded`. */
  readonly serializable?: number;
  /** Recorded transactions have short pauses and TTLs and more keys, and calls time out early. */
  readonly isDense?: boolean;
  /** False keeps the recorded clients from that kind of read. */
  readonly staleReads?: boolean;
  readonly followerReads?: boolean;
  /** Adds a client that splits the keys of the recorded clients into so many regions. */
  readonly regions?: number;
  /** Clients that collect old versions, beside those of the bank. */
  readonly collectors: number;
  /** Versions are kept for so long: each collector has one of these times. */
  readonly lifeTimesMs: readonly number[];
  /** Clients that clear locks away by scanning for them. */
  readonly lockResolvers: number;
  /** Clients that delete what they wrote. They have the same needs as those of the bank. */
  readonly deleters: number;
  /** A client that writes large values and removes them; disk space is checked at the end. */
  readonly churn?: "raw" | "transactional";
  /** Adds a raw client that empties and polls a queue. */
  readonly queue?: boolean;
  /** Adds a raw client that scans large values and asks for safe points in the future. */
  readonly limits?: boolean;
  /** Clients that ingest, and clients that take shared locks. Both need a client of the bank. */
  readonly importers?: number;
  /** API version 2 and its clients. The bank and the recorded and raw clients need version 1. */
  readonly keyspaces?: boolean;
  readonly sharedLockers?: number;
  /** Clients that back up and restore the keys of the bank or of recorded transactions. */
  readonly backups?: number;
  /** The same through the stores' services for BR. */
  readonly brUsers?: number;
  /** Clients that follow a backup, and restore it to times in its log. */
  readonly logBackups?: number;
  /** Clients that restore a backup over their own changed keys. */
  readonly replacers?: number;
  /** Clients that change a table and query it by the coprocessor. One more splits its regions. */
  readonly tableUsers?: number;
  /** Raw clients of a coprocessor plugin, which they install on the stores. */
  readonly pluginUsers?: number;
  /** Raw clients that delete ranges of their own keys. */
  readonly rangeDeleters?: number;
  /** Transactional clients that read behind a GC barrier, and by seldom used requests. */
  readonly barrierHolders?: number;
  readonly rareReaders?: number;
  /** Recorded transactions get timestamps and values as in an embedded database. */
  readonly directCalls?: boolean;
  /** One client for each entry. They share their keys, and need the bank or recorded clients. */
  readonly applications?: readonly ApplicationKind[];
  /** Clients that watch transactional keys. One more writes for them. */
  readonly watchers?: number;
  /** Turns permissions on, and adds two transactional clients whose grants change. */
  readonly users?: boolean;
  /** Adds writers, lease holders and watchers of the etcd services. */
  readonly etcd?: boolean;
  /** Adds a protocol-level client and its audit. It must be the only client. */
  readonly protocol?: ProtocolWorkload;
  /** The keyspace of that client, in a cluster with API version 2. */
  readonly protocolKeyspace?: string;
  /** Clients that read at timestamps that PD has not issued. */
  readonly futureReaders: number;
  /** Clients that take keys of their own back to what they were, beside those of the bank. */
  readonly flashbackUsers: number;
  /** Mean time between two operations of one client. */
  readonly thinkMs: number;
  /** At most this many splits in a run. */
  readonly splits: number;
  /** The replica counts between which an operator switches. Empty for no changes. */
  readonly replicaCounts: readonly number[];
}

/** No built-in clients. */
export const NO_WORKLOAD: Workload = {
  registers: 0,
  mix: [],
  replicaReads: 0,
  inserts: 0,
  timestamps: 0,
  bank: 0,
  recorded: 0,
  collectors: 0,
  lifeTimesMs: [],
  lockResolvers: 0,
  deleters: 0,
  futureReaders: 0,
  flashbackUsers: 0,
  thinkMs: 1,
  splits: 0,
  replicaCounts: [],
};

export type ProtocolWorkload =
  "transactions" | "contention" | "features" | "scheduler" | "raw" | "placement";

export type Kind = "put" | "get" | "delete" | "swap" | "batch_put" | "batch_get" | "scan";

/** What clients know of their scenario. */
export interface WorkloadContext {
  readonly workload: Workload;
  readonly faults: readonly { readonly type: string }[];
  readonly faultRules?: readonly { readonly type: string }[];
  readonly network: "calm" | "any";
}
