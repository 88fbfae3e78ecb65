/** The state of a store as a client of the placement driver (PD). */
import type { LogIndex, RegionId, Term, Ticket, StoreId } from "../../base/ids.ts";
import type { Key } from "../../base/bytes.ts";
import type { Region } from "../../protocol/gen/metapb.ts";
import type { CatalogMark } from "../../protocol/gen/recoverypb.ts";
import type { RaftEnvelope } from "../../region/types.ts";
import * as idMap from "../../base/id-map.ts";
import type { Now } from "../../base/time.ts";
import type { AccessPolicy } from "../../protocol/gen/accesspb.ts";

export interface PdState {
  readonly registration: Registration;
  /** Calls in flight. */
  readonly calls: PdCalls;
  /** Monotonic time of the last store heartbeat. */
  readonly heartbeatAt: number;
  /** Monotonic time at which the store was asked to stop. */
  readonly stoppingSince: number | undefined;
  /** Wall clock at the start, in seconds of the Unix epoch. */
  readonly startedSeconds: number;
  readonly marks: Marks;
  readonly times: KnownTimes;
  readonly access: KnownPolicy;
}

/** The access policy (`access-policy.ts`). Times are monotonic. */
export interface KnownPolicy {
  readonly policy: AccessPolicy | undefined;
  /** When the last call was sent, and when the last one that PD answered was. */
  readonly askedAt: number;
  readonly confirmedAt: number;
}

/** PD's marks (`directory-marks.ts`). */
export interface Marks {
  readonly last: CatalogMark | undefined;
  /** False if `last` was read from the disk. */
  readonly isReceived: boolean;
  /** The window end of the last durable mark. */
  readonly durable: number;
  readonly writing: { readonly ticket: Ticket; readonly windowEnd: number } | undefined;
}

export const NO_MARKS: Marks = {
  last: undefined,
  isReceived: false,
  durable: 0,
  writing: undefined,
};

/** Physical times that the oracle has reached, unless PD runs on an older copy of its data. */
export interface KnownTimes {
  /** Of the newest timestamp that the oracle has given to this store. */
  readonly issuedMs: number;
  /** Above the commits that the store had at its start (`timestamps/stored-commits.ts`). */
  readonly commitsEndMs: number;
  /** Above those of them that are too far beyond `issuedMs` and the last mark; 0 if none is. */
  readonly unconfirmedEndMs: number;
}

/** The stage of registration with PD. */
export type Registration =
  /** Gets the cluster id, and compares it with the stored one. */
  | { readonly type: "find_cluster" }
  /** PD has another cluster id. If it is empty, the store waits for `recover-pd`. */
  | { readonly type: "other_cluster"; readonly cluster: bigint; readonly isLogged: boolean }
  /** An empty store leaves no trace in a cluster whose level is too low. */
  | { readonly type: "check_level"; readonly cluster: bigint }
  | { readonly type: "get_store_id"; readonly cluster: bigint }
  /** Waits for the identity to be durable. */
  | { readonly type: "identify"; readonly ticket: Ticket }
  | { readonly type: "check_bootstrap" }
  /** Collects ids for the first region and its peer. */
  | { readonly type: "get_first_ids" }
  /** Waits for the first region to be durable here. */
  | { readonly type: "prepare"; readonly region: Region; readonly ticket: Ticket }
  | { readonly type: "bootstrap"; readonly region: Region }
  /** The cluster was bootstrapped before: by this store's region, or by another's? */
  | { readonly type: "compare"; readonly region: Region }
  | { readonly type: "put_store" }
  /** For `expiry`, see `expiry-report.ts`. */
  | { readonly type: "joined"; readonly expiry?: "seen" | "reported" };

export interface PdCalls {
  readonly byTicket: idMap.IdMap<PendingPdCall>;
  /** The same calls by the region that they concern, or under 0. */
  readonly byRegion: idMap.IdMap<readonly PendingPdCall[]>;
}

export interface PendingPdCall {
  readonly ticket: Ticket;
  /** Monotonic time. */
  readonly at: number;
  readonly purpose: Purpose;
}

/** Why PD was called. */
export type Purpose =
  | StaleCheck
  | SplitCheck
  | TombstoneCheck
  | PeerCheck
  | { readonly type: "registration" }
  | { readonly type: "store_heartbeat" }
  | { readonly type: "safe_points" }
  | { readonly type: "access_policy" }
  | { readonly type: "expiry_report" }
  | { readonly type: "recovery" }
  | { readonly type: "region_heartbeat"; readonly region: RegionId }
  /** Syncs `max_ts` for a new leader. */
  | {
      readonly type: "max_timestamp";
      readonly region: RegionId;
      readonly term: Term;
      readonly mergedAt: LogIndex;
    }
  /** Gets the timestamp that the resolver advances to. */
  | { readonly type: "resolved_timestamp" }
  /** Gets the timestamp that subscriptions advance to. */
  | { readonly type: "feed_timestamp" }
  | { readonly type: "watch_timestamp" }
  /** Gets a timestamp for the feed gaps that are applied up to `index`. */
  | { readonly type: "gap_timestamp"; readonly region: RegionId; readonly index: LogIndex }
  /** Reports the minimum resolved timestamp. */
  | { readonly type: "resolved_report" }
  /** Samples the oracle, to check clients' timestamps. */
  | { readonly type: "oracle" }
  /** Who leads the first region? */
  | { readonly type: "detector" }
  /** Is this silent replica still a member? */
  | { readonly type: "check_membership"; readonly region: RegionId }
  | {
      readonly type: "split";
      readonly region: RegionId;
      /** Identifies the client's call. It is undefined if the region has grown too large. */
      readonly ticket: Ticket | undefined;
      readonly keys: readonly Key[];
      readonly version: number;
      readonly confVer: number;
    };

/** Does a region need the split that is logged at this index and term? */
export interface SplitCheck {
  readonly type: "check_split";
  readonly region: RegionId;
  readonly index: LogIndex;
  readonly term: Term;
  /** The regions before this key do not. */
  readonly from: Key;
}

export interface StaleCheck {
  readonly type: "check_stale";
  readonly region: RegionId;
  /** The check is abandoned if the replica applies anything meanwhile. */
  readonly applied: LogIndex;
  /** The descriptors whose last keys are still to be looked up. */
  readonly remaining: readonly Region[];
}

export interface TombstoneCheck {
  readonly type: "check_tombstone";
  readonly region: RegionId;
  readonly peer: number;
}

export interface PeerCheck {
  readonly type: "check_peer";
  readonly region: RegionId;
  readonly from: StoreId;
  /** Handled again if PD lists its receiver. */
  readonly envelope: RaftEnvelope;
}

export const initialPd = (now: Now): PdState => ({
  registration: { type: "find_cluster" },
  calls: noPdCalls(),
  heartbeatAt: Number.NEGATIVE_INFINITY,
  stoppingSince: undefined,
  startedSeconds: Math.floor(now.wallMs / 1000),
  marks: NO_MARKS,
  times: { issuedMs: 0, commitsEndMs: 0, unconfirmedEndMs: 0 },
  access: { policy: undefined, askedAt: -Infinity, confirmedAt: -Infinity },
});

export const noPdCalls = (): PdCalls => ({ byTicket: idMap.empty(), byRegion: idMap.empty() });
