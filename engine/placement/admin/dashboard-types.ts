/**
 * The replies under `/dashboard/api`, which the page and `rutile ctl` read. They are declared here
 * because `runtime/` and `web/` share only the engine.
 */
import type { Survival } from "./redundancy/survival.ts";
import type { StateName } from "../schedule/cluster/view.ts";
import type { StoredBytes, UncompressedBytes } from "../../base/sizes.ts";

export type HealthStatus = "healthy" | "degraded" | "unavailable";

export interface Health {
  readonly status: HealthStatus;
  readonly problems: readonly string[];
}

export interface MemberRow {
  readonly name: string;
  readonly url: string;
  readonly leader: boolean;
  /** Its leader priority, unless that is 0. */
  readonly priority?: number | undefined;
  readonly isLearner?: true | undefined;
  /** From its configuration file. */
  readonly labels?: StoreRow["labels"] | undefined;
  readonly reachable: boolean;
  /** Why it cannot count towards a quorum, such as `knows no leader`. */
  readonly problem?: string | undefined;
}

/** The members, as seen by the member `self`. */
export interface Members {
  readonly self: string;
  readonly members: readonly MemberRow[];
  /** Set if it has polled the others for this reply, as `?poll` asks. */
  readonly hasPolled?: true;
}

/** Describes the repair of the regions that do not satisfy their rules. */
export interface Repairs {
  readonly isMoving: boolean;
  /** What keeps the first of them waiting, other than the store limit. */
  readonly obstacle?: string;
}

/** All rates are per second. */
export interface Traffic {
  readonly reads: number;
  readonly readBytes: number;
  readonly writes: number;
  readonly writeBytes: number;
}

export interface StoreRow extends Traffic {
  readonly id: number;
  readonly address: string;
  readonly state: StateName;
  readonly warnings: readonly string[];
  readonly labels: readonly { readonly key: string; readonly value: string }[];
  /** Absent until the store has reported to this leader. */
  readonly heartbeatAgeMs: number | undefined;
  /** Null while a region that it may lead has not reported to this leader. */
  readonly leaders: number | null;
  readonly replicas: number;
  readonly sizeBytes: UncompressedBytes;
  /** The replicas that `sizeBytes` leaves out, because their size is not reported yet. */
  readonly unmeasured: number;
  readonly capacityBytes: StoredBytes;
  readonly availableBytes: StoredBytes;
  /** Absent or 0 if the store or PD runs release 0.6.0 or an older one. */
  readonly usedBytes?: StoredBytes;
  /**
   * The recent mean wait of requests. Both are absent if the store is silent or of an older
   * release.
   */
  readonly waitMs?: number;
  readonly refusedPerSecond?: number;
}

export type RegionProblem =
  | "no-quorum"
  | "no-leader"
  | "down-peer"
  | "miss-peer"
  | "pending-peer"
  | "offline-peer"
  | "extra-peer";

export interface PeerRow {
  readonly store: number;
  readonly role: "leader" | "follower" | "learner";
  readonly state: "up" | "pending" | "down";
}

/** The keyspace in which a region border lies, or which ends there. */
export interface BorderKeyspace {
  readonly name: string;
  readonly mode: "raw" | "transactional";
  readonly isEnd: boolean;
}

export interface RegionRow {
  readonly id: number;
  /** Shortened text in an `Overview`, hex in a `RegionList`. Empty for no bound. */
  readonly start: string;
  readonly end: string;
  readonly startKeyspace?: BorderKeyspace | undefined;
  readonly endKeyspace?: BorderKeyspace | undefined;
  readonly version: number;
  readonly confVer: number;
  readonly sizeBytes: number;
  readonly keys: number;
  readonly peers: readonly PeerRow[];
  /** The worst first. */
  readonly problems: readonly RegionProblem[];
}

/**
 * The keys that region borders lie between. Without keyspaces, a raw key is compared with the
 * stored border, and a transactional key with the decoded one. `both` includes "not known".
 */
export type BorderKind = "raw" | "transactional" | "both";

export interface RegionList {
  readonly borders: BorderKind;
  readonly regions: readonly RegionRow[];
  /** The start key of the next matching region, in hex. */
  readonly next: string | undefined;
}

export interface OperatorRow {
  readonly region: number;
  readonly description: string;
  readonly status: string;
  readonly step: string;
  readonly stepsDone: number;
  readonly stepCount: number;
  /** Since it began or, if it has ended, since then. */
  readonly ageMs: number;
}

/** The first rows of a list, and its whole length. */
export interface Listing<Row> {
  readonly count: number;
  readonly rows: readonly Row[];
}

export interface Overview {
  readonly clusterId: string;
  readonly version: string;
  readonly health: Health;
  /** Whether the data is served. A leader of 0.13.0 omits it. */
  readonly service?: readonly string[];
  /** It does not affect the health. Absent until the leader knows which stores run. */
  readonly survival?: Survival | undefined;
  /** Warnings do not affect the health. The field is absent if there are none. */
  readonly warnings?: readonly string[];
  readonly members: readonly MemberRow[];
  readonly stores: Listing<StoreRow> & { readonly up: number };
  readonly traffic: Traffic;
  readonly regions: {
    readonly count: number;
    readonly sizeBytes: number;
    /** The regions that `sizeBytes` leaves out, because their size is not reported yet. */
    readonly unmeasured: number;
    readonly problems: Readonly<Record<RegionProblem, number>>;
  };
  readonly unhealthyRegions: Listing<RegionRow>;
  readonly operators: Listing<OperatorRow>;
  readonly finishedOperators: readonly OperatorRow[];
}

export type HeatMetric = keyof Traffic | "size";
export type HeatWindow = "10m" | "2h" | "24h";

/** Adjacent regions, or a part of one. The keys are shortened text. */
export interface HeatRow {
  readonly start: string;
  readonly end: string;
  /** Set if the row is one key, or the long keys that begin with it. */
  readonly key?: string;
  /** Set in the second case. */
  readonly isPrefix?: true;
  readonly regions: number;
  readonly firstRegion: number;
}

export interface HeatColumn {
  readonly startMs: number;
  readonly endMs: number;
  /** The sum over each row. */
  readonly values: readonly number[];
}

export interface HeatMap {
  readonly metric: HeatMetric;
  readonly rows: readonly HeatRow[];
  /** The start of each row and the end of the last, as `from` and `to` of a query take them. */
  readonly bounds: readonly string[];
  readonly columns: readonly HeatColumn[];
}

/** What a component reports of itself. Only problems make the cluster degraded. */
export interface Findings {
  readonly problems: readonly string[];
  readonly warnings: readonly string[];
}
