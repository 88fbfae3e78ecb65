/**
 * All checkers of one run: what they know, how often each has looked, and the first violation any
 * of them found, which ends the run.
 */
import type { Key } from "../../engine/base/bytes.ts";
import type { KeyRange } from "../../engine/base/range.ts";
import type { History } from "./history.ts";
import type { Authors } from "./authors.ts";
import type { BackupContents } from "./backups.ts";
import type { GroupChecker } from "./group.ts";
import type { HeartbeatChecker } from "./heartbeats.ts";
import type { ReplicaChecker } from "./replicas.ts";
import type { TimestampChecker } from "./timestamps.ts";
import type { CheckName, Violation } from "./verdict.ts";
import { emptyHistory } from "./history.ts";
import { groupChecker } from "./group.ts";
import { replicaChecker } from "./replicas.ts";
import { timestampChecker } from "./timestamps.ts";
import { type MergeChecker, mergeChecker } from "./merges.ts";
import type { StagingChecker } from "./staging.ts";
import type { VersionArchive } from "./version-archive.ts";
import { nothingPublished, type Published } from "./published/state.ts";
import type { KeyspaceSafePoints } from "../../engine/base/keyspace.ts";

/** Mutable: one for each run. */
export interface Checks {
  violation: Violation | undefined;
  ignored: ReadonlySet<CheckName>;
  readonly published: Published;
  readonly looks: Map<CheckName, number>;
  /** Which groups cannot converge, and why, with proof; 0 is the placement driver. */
  readonly exemptions: Map<number, string>;
  /** The keys that are lost by it. */
  lost: readonly KeyRange[];
  /** Set once a directory was restored from a copy: nodes may then report an inconsistency. */
  hasOldCopy: boolean;
  readonly history: History;
  readonly timestamps: TimestampChecker;
  readonly groups: GroupChecker;
  readonly replicas: ReplicaChecker;
  readonly merges: MergeChecker;
  readonly staging: StagingChecker;
  /** Empty where nobody runs transactions. */
  readonly authors: Authors;
  readonly backups: BackupContents[];
  /** What the client library has written outside of transactions. */
  readonly rawKeys: Set<Key>;
  /** What replicas held when unsafe recovery detached them. */
  readonly survivingKeys: Set<Key>;
  /** By placement term and store: when operators that add a peer there were started. */
  readonly peersAdded: Map<string, readonly number[]>;
  readonly hearts: HeartbeatChecker;
  /** Up to which the placement driver lets versions be collected. */
  safePoint: bigint;
  keyspaceSafePoints: KeyspaceSafePoints;
  /** Set where GC runs beside recorded transactions. */
  versionArchive: VersionArchive | undefined;
  /** Set where the change feed is checked. */
  feedArchive: VersionArchive | undefined;
  /** What the placement driver had committed a moment ago (`convergence.ts`). */
  placementCommit: number;
  /** The most keys in one write, set by the workloads that send hundreds. */
  bulkWriteKeys: number;
  /**
   * The same of each region's log, where clients go on writing while the cluster recovers.
   * Undefined where all are at rest: members must then have everything.
   */
  regionLogs: Map<number, number> | undefined;
}

export const checksOf = (ignored: readonly CheckName[] = []): Checks => ({
  violation: undefined,
  ignored: new Set(ignored),
  published: nothingPublished(),
  looks: new Map(),
  exemptions: new Map(),
  lost: [],
  hasOldCopy: false,
  history: emptyHistory(),
  timestamps: timestampChecker(),
  groups: groupChecker(),
  replicas: replicaChecker(),
  merges: mergeChecker(),
  staging: { promises: new Set(), lacking: new Set() },
  authors: new Map(),
  backups: [],
  rawKeys: new Set(),
  survivingKeys: new Set(),
  peersAdded: new Map(),
  hearts: new Map(),
  safePoint: 0n,
  keyspaceSafePoints: new Map(),
  versionArchive: undefined,
  feedArchive: undefined,
  placementCommit: 0,
  bulkWriteKeys: 0,
  regionLogs: undefined,
});
