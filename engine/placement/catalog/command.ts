/**
 * What members propose to change the catalog, and what comes of it. Encoded by `command-codec.ts`.
 */
import type { Region, Store, StoreState } from "../../protocol/gen/metapb.ts";
import type { MemberAddress } from "./peers.ts";
import type { RecoveryCommand } from "./recovery-state.ts";
import type { Barrier, SafePointCommand } from "../safe-point.ts";
import type { PolicyChange } from "../policy/policy.ts";
import type { EtcdCommand, EtcdResult } from "../etcd/apply.ts";
import type { KeyspaceCommand } from "../keyspaces/keyspaces.ts";
import type { AccessChange } from "../../protocol/gen/accesspb.ts";

/** A member whose wall clock is behind the others'. */
export interface SlowClock {
  readonly member: number;
  readonly behindMs: number;
}

/** See `StoredWindow` in `time-estimate.ts`. */
export interface WindowFacts {
  readonly lengthMs: number;
  readonly doubtMs: number;
  readonly slowClock?: SlowClock | undefined;
}

export type Command =
  /** The first one wins. */
  | { readonly type: "draw_cluster"; readonly clusterId: bigint }
  | { readonly type: "raise_level"; readonly level: number }
  | { readonly type: "move_member"; readonly peer: number; readonly address: MemberAddress }
  | { readonly type: "reserve_ids"; readonly count: number }
  | {
      readonly type: "save_window";
      readonly end: number;
      /** This exists from level 5. It is negative only if `known` is set. */
      readonly offsetMs?: number;
      /** This exists from level 6. */
      readonly known?: WindowFacts;
    }
  | { readonly type: "bootstrap"; readonly store: Store; readonly region: Region }
  | { readonly type: "put_store"; readonly store: Store }
  | {
      readonly type: "set_store_state";
      readonly store: number;
      readonly state: StoreState;
      /** Whether it will not come back. That cannot be taken back. */
      readonly destroyed: boolean;
    }
  | { readonly type: "record_regions"; readonly regions: readonly Region[] }
  | { readonly type: "change_policy"; readonly changes: readonly PolicyChange[] }
  | { readonly type: "etcd"; readonly command: EtcdCommand }
  | { readonly type: "recovery"; readonly command: RecoveryCommand }
  | { readonly type: "set_max_peers"; readonly count: number }
  | { readonly type: "set_external_timestamp"; readonly timestamp: bigint }
  | { readonly type: "access"; readonly change: AccessChange }
  | { readonly type: "keyspace"; readonly command: KeyspaceCommand }
  /** Without a keyspace, for the unified safe points. */
  | { readonly type: "safe_point"; readonly command: SafePointCommand; readonly keyspace?: number };

/** Why a command changed nothing. The words stand for `pdpb.ErrorType`. */
export type Refusal =
  | "unknown"
  | "not_bootstrapped"
  | "already_bootstrapped"
  | "store_tombstone"
  | "incompatible_version"
  | "region_not_found"
  | "entry_not_found"
  | "invalid_value"
  | "regions_not_contain_all_key_range";

export type Outcome =
  | { readonly type: "done" }
  | { readonly type: "rebuilt" }
  /** Ids that were reserved before, and timestamps below `windowEnd`, must not be issued. */
  | { readonly type: "raised"; readonly windowEnd: number }
  | { readonly type: "etcd"; readonly result: EtcdResult }
  /** The ids [first, first + count) are the proposer's. */
  | { readonly type: "ids"; readonly first: number; readonly count: number }
  | {
      readonly type: "moved";
      readonly before: bigint;
      readonly after: bigint;
      readonly blocker: string;
      readonly removed: Barrier | undefined;
    }
  | { readonly type: "refused"; readonly reason: Refusal; readonly message: string };
