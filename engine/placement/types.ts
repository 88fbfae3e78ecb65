/**
 * One member of the placement driver. Its core is `step(state, now, inputs)`, shaped like a
 * store's. The members are one Raft group (region 0), so a member is known by its `PeerId`.
 */
import type { PeerId, Ticket } from "../base/ids.ts";
import type { LogEffect } from "../base/log.ts";
import type {
  CallOf,
  EtcdMethods,
  KeyspaceMethods,
  MetaStorageMethods,
  PdMethods,
  ReplyOf,
} from "../protocol/services.ts";
import type { RaftMessage, SnapshotMetadata } from "../raft/types.ts";
import type { DiskInput, WriteEffect } from "../storage/disk.ts";
import type { Member, MemberAddress, MemberPeer } from "./catalog/peers.ts";
import type { PeerLevels } from "../base/features.ts";
import type { Scattered, ScheduleOrder } from "./admin-types.ts";
import type { ResourceManagerMethods } from "../protocol/gen/resource_manager.ts";
import type { StreamEffect, StreamInput } from "../protocol/stream.ts";
import type { KeyspaceCommand } from "./keyspaces/keyspaces.ts";
import type { RecoveryOrder } from "./catalog/recovery-state.ts";
import type { AccessChange } from "../protocol/gen/accesspb.ts";

export type { Member };

/**
 * What members say to each other. Encoded by `placement/codec.ts`; may be lost, late, repeated,
 * reordered.
 */
export type PlacementMessage =
  | (BetweenPeers & { readonly type: "raft"; readonly message: RaftMessage })
  | CatalogChunk
  | CatalogAck
  /** The sender's wall clock (`member-clocks.ts`). */
  | { readonly type: "clock"; readonly wallMs: number }
  /** A snapshot whose catalog fits in one chunk. */
  | (BetweenPeers & {
      readonly type: "snapshot";
      readonly term: number;
      readonly metadata: SnapshotMetadata;
      readonly bytes: Uint8Array;
    })
  /** From a member that has no peer yet, or the answer to it (`joining.ts`). */
  | {
      readonly type: "hello";
      /** The number of the sender's directory; 0 where it has none to offer. */
      readonly directory: number;
      /**
       * The number of the first member's directory, with which the sender is to found the cluster.
       */
      readonly founder: number;
      /** The group, as far as the sender has applied its log; empty where the sender is in none. */
      readonly peers: readonly MemberPeer[];
      /** Set by a member that asks to join a running cluster, or that has moved. */
      readonly address?: MemberAddress;
    };

export interface CatalogChunk extends BetweenPeers {
  readonly type: "catalog_chunk";
  readonly term: number;
  readonly metadata: SnapshotMetadata;
  readonly sequence: number;
  readonly last: boolean;
  readonly bytes: Uint8Array;
}

export interface CatalogAck extends BetweenPeers {
  readonly type: "catalog_ack";
  readonly term: number;
  readonly index: number;
  /** The sequence number that the receiver expects; 0 if it has no such transfer. */
  readonly next: number;
}

/**
 * Which peer of the sending member speaks to which of the receiving one: their `generationOf`. What
 * was meant for another peer is not for this one.
 */
export interface BetweenPeers {
  readonly from: number;
  readonly to: number;
}

/** The methods of all services on the driver's port, named as in `methods.ts`. */
type Methods = PdMethods &
  KeyspaceMethods &
  MetaStorageMethods &
  ResourceManagerMethods &
  Omit<EtcdMethods, "Put" | "Watch"> & {
    readonly EtcdPut: EtcdMethods["Put"];
    readonly EtcdWatch: EtcdMethods["Watch"];
  };
type WatchMethods = Pick<Methods, "EtcdWatch" | "Watch" | "WatchGlobalConfig" | "WatchKeyspaces">;

export type PlacementCall = CallOf<Methods>;
export type PlacementReply = ReplyOf<Methods>;
export type WatchCall = CallOf<WatchMethods>;
export type WatchReply = ReplyOf<WatchMethods>;

/** What an operator of the cluster may order, beyond the calls that clients and stores make. */
export type AdminOrder =
  | ScheduleOrder
  | RecoveryOrder
  | { readonly type: "access"; readonly change: AccessChange }
  | { readonly type: "keyspace"; readonly command: KeyspaceCommand }
  /**
   * `offline` drains the store of its peers; `up` takes that back; `tombstone` is for ever, and
   * only for an empty store. A store that is offline and `destroyed` will not come back, so that
   * another may have its address at once.
   */
  | {
      readonly type: "set_store_state";
      readonly store: number;
      readonly state: "up" | "offline" | "tombstone";
      readonly destroyed?: boolean;
    }
  /**
   * The region's leadership is to go to its voter on this store. Ordered with its next heartbeat.
   */
  | { readonly type: "transfer_region_leader"; readonly region: number; readonly store: number }
  /**
   * The region is to have its voters and learners on these stores: new peers first, as learners,
   * then all else at once. Ordered with its next heartbeats.
   */
  | {
      readonly type: "rearrange_region";
      readonly region: number;
      readonly voters: readonly number[];
      readonly learners: readonly number[];
    }
  /** The driver's own leadership is to go to this member, or to the most up-to-date one. */
  | { readonly type: "transfer_leadership"; readonly to?: PeerId }
  /**
   * The member has lost its directory for good. An empty one may take its place, with no further
   * order. Refused for a member that was heard a moment ago, unless `running` is set.
   */
  | { readonly type: "remove_member"; readonly member: PeerId; readonly running?: boolean };

export type PlacementInput =
  /** Time has passed; comes at least every `TICK_MS`. */
  | { readonly type: "tick" }
  | {
      readonly type: "received";
      readonly from: PeerId;
      readonly message: PlacementMessage;
      readonly levels?: PeerLevels;
    }
  /**
   * A call, or one message of a stream (`Tso`, `QueryRegion`, `RegionHeartbeat`). Answered by
   * exactly one `reply` or `refuse` with this ticket (unless `cancelled` first); calls of one
   * method in the order in which they came. A member that is not the leader refuses with
   * UNAVAILABLE and a text that contains "not leader", except what any member may answer.
   */
  | { readonly type: "request"; readonly ticket: Ticket; readonly call: PlacementCall }
  | { readonly type: "cancelled"; readonly ticket: Ticket }
  /** Answered by exactly one `admin_done` with this ticket. */
  | { readonly type: "admin"; readonly ticket: Ticket; readonly order: AdminOrder }
  /** The members of the cluster to join, while `needsDiscovery`. */
  | { readonly type: "discovered"; readonly members: readonly Member[] }
  | { readonly type: "unreachable"; readonly member: PeerId }
  | StreamInput<WatchCall>
  | DiskInput;

export type PlacementEffect =
  | { readonly type: "send"; readonly to: PeerId; readonly message: PlacementMessage }
  | WriteEffect
  | { readonly type: "reply"; readonly ticket: Ticket; readonly reply: PlacementReply }
  | {
      readonly type: "refuse";
      readonly ticket: Ticket;
      /** A gRPC status code. */
      readonly code: number;
      readonly message: string;
    }
  | {
      readonly type: "admin_done";
      readonly ticket: Ticket;
      readonly ok: boolean;
      /** Why not; empty where `ok`. */
      readonly message: string;
      readonly scattered?: Scattered;
    }
  | StreamEffect<WatchReply>
  | LogEffect
  | { readonly type: "stop"; readonly reason: string };
