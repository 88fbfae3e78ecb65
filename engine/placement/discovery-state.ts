/** What a member has learned from the others outside the Raft log. */
import type { LogIndex, PeerId, Ticket } from "../base/ids.ts";
import type { Now } from "../base/time.ts";
import type { MemberPeer } from "./catalog/peers.ts";

export interface MemberClocks {
  /** This member's clocks when it last sent its own. */
  readonly sent: Now | undefined;
  /** When it last found that its wall clock had been stepped, on the monotonic clock. */
  readonly steppedAtMs: number;
  /** The last wall clock of each other member, with the monotonic clock at its receipt. */
  readonly heard: ReadonlyMap<PeerId, Now>;
  /** When each member's last reading arrived, whether or not it counted. */
  readonly receivedAtMs: ReadonlyMap<PeerId, number>;
}

export interface Discovery {
  /** Absent until a clock is sent or received. */
  readonly clocks?: MemberClocks;
  /** By peer that has joined: since when this member lists it, on the monotonic clock. */
  readonly listedSince?: ReadonlyMap<PeerId, number>;
  /** The order that waits for stores and clients to learn of a new member (`new-members.ts`). */
  readonly removal?: { readonly peer: PeerId; readonly ticket: Ticket } | undefined;
  readonly succession?: Succession;
  /** The latest known peer of each member. */
  readonly peers: readonly MemberPeer[];
  /** When to send the next hello messages, on the monotonic clock. */
  readonly announceAtMs: number;
  /** Set when this member has learned that it was removed. It then takes no part in Raft. */
  readonly removed: boolean;
}

/** See `leader-priority.ts`. Times are on the monotonic clock. */
export interface Succession {
  /** The last leader that this member has known. */
  readonly leader: PeerId;
  /** By peer: until when its priority does not make it the leader. */
  readonly barredUntilMs: ReadonlyMap<PeerId, number>;
  /** This leader's last look at the voters of a higher priority. */
  readonly check?:
    | {
        readonly atMs: number;
        readonly commit: LogIndex;
        /** By peer: the checks in a row that it has passed. */
        readonly steady: ReadonlyMap<PeerId, number>;
      }
    | undefined;
}
