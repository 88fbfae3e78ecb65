/** The changes that can lower redundancy, and what must be known to decide on them. */
import type { Region, Store } from "../../../protocol/gen/metapb.ts";
import type { RuleSet } from "../../policy/rules.ts";
import type { StoredBytes } from "../../../base/sizes.ts";

export type Change =
  | {
      readonly type: "stop";
      readonly stores: readonly number[];
      readonly members: readonly string[];
    }
  /** A store that is not lost keeps voting until its replicas have moved. */
  | { readonly type: "remove_stores"; readonly stores: readonly number[]; readonly isLost: boolean }
  | { readonly type: "remove_member"; readonly member: string }
  /** By store. `all` are the replicas that are not on a store of `added`. */
  | {
      readonly type: "move_replicas";
      readonly region: number;
      readonly removed: readonly number[] | "all";
      readonly added: readonly number[];
    }
  /** The rules in force afterwards, and the stores with their labels afterwards. */
  | {
      readonly type: "set_rules";
      readonly rules: RuleSet;
      readonly stores: readonly Store[];
      /** A replication setting may be changed before the stores for it exist. */
      readonly isSetting?: true;
    };

export interface KnownRegion {
  readonly region: Region;
  /** False until the region has reported to this placement leader. Its peers may be outdated. */
  readonly isReported: boolean;
}

/** What the placement leader knows. */
export interface Layout {
  /** The stores, including tombstones. */
  readonly stores: readonly Store[];
  /** The rules that are in force. */
  readonly rules: RuleSet;
  /** The regions, in key order. */
  readonly regions: readonly KnownRegion[];
  readonly members: readonly { readonly name: string; readonly isLearner: boolean }[];
  /** For the removal of stores: the bytes that each store can take, and those of each region. */
  readonly room: ReadonlyMap<number, StoredBytes>;
  readonly sizes: ReadonlyMap<number, StoredBytes>;
}

/** Why a node does not count. It counts only if it is listed, with undefined. */
export type Findings<Id> = ReadonlyMap<Id, string | undefined>;

/** By sender: why it does not reach each receiver. */
export type Links<Id> = ReadonlyMap<Id, Findings<Id>>;

export interface StoreFinding {
  readonly isServing: boolean;
  /** Why it does not count towards a quorum. It continues the sentence "store 4 ...". */
  readonly problem: string | undefined;
}

export interface RegionFinding {
  readonly region: Region;
  /** Whether a replica has confirmed this descriptor. */
  readonly isConfirmed: boolean;
  /** The findings, by store. */
  readonly replicas: Findings<number>;
}

/** What the nodes themselves have answered. Whatever is missing counts against the change. */
export interface Evidence {
  readonly stores: ReadonlyMap<number, StoreFinding>;
  readonly storeLinks: Links<number>;
  readonly regions: ReadonlyMap<number, RegionFinding>;
  readonly members: Findings<string>;
  readonly memberLinks: Links<string>;
}

export interface Decision {
  /** The change is approved if there is none. */
  readonly objections: readonly Objection[];
  /** Stores that must follow the change. */
  readonly warnings: readonly string[];
  /** Why fewer nodes or zones may fail afterwards. The operator must agree. */
  readonly losses: readonly string[];
}

export interface Objection {
  /**
   * * `changing`: regions split, merge or move, so a later check may succeed.
   * * `lagging`: a region's stores serve, but too few of their replicas count.
   * * `stores_down`: a region lacks a majority of serving stores.
   * * `unreachable`: nodes do not reach each other.
   * * `shortage`: too few stores, or too little space.
   */
  readonly cause: "changing" | "lagging" | "stores_down" | "unreachable" | "shortage" | "other";
  readonly text: string;
}
