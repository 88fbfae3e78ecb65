/** The state of the simulated network. */
import type { NetworkProfile, PlannedDelivery } from "../base/decisions/schedule.ts";
import type { Decisions } from "../base/decisions/decisions.ts";
import type { QuickRandom } from "../base/random.ts";
import type { Latency } from "../base/latency.ts";

/** What a message is to the network. */
export interface Packet {
  readonly from: number;
  readonly to: number;
  readonly type: MessageType;
  readonly bytes: number;
  /** Calls travel on connections: never twice, never in part. They may be lost or late. */
  readonly once: boolean;
}

/** Mutable: one for each world. */
export interface Network {
  profile: NetworkProfile;
  readonly size: number;
  /** Decides the delivery of each message. */
  readonly lanes: Lanes;
  /** How many cuts are open on each link. */
  readonly cuts: Uint16Array;
  /** Until when each link holds everything back. */
  readonly clogs: Float64Array;
  /** The fixed latency that each link adds, in microseconds. It is no fault, and is not healed. */
  readonly distances: Float64Array;
  /** When the latest ordered message of each link arrives, and when the link has sent it. */
  readonly arrivals: Float64Array;
  readonly busy: Float64Array;
  lags: readonly Lag[];
  holds: readonly Hold[];
  /** When the last message arrives that was held back. */
  heldUntilUs: number;
  /** Scratch: what becomes of the last packet, and the times at which its copies arrive. */
  readonly delivery: Delivery;
  readonly copies: number[];
}

/** A type of message, made once for a run. */
export interface MessageType {
  /** As in `append_request`, `call RawPut` or `answer RawPut`. */
  readonly name: string;
  /** The lane of each link. */
  readonly lanes: (Lane | undefined)[];
}

/** Mutable: counts what was sent. */
export interface Lane {
  readonly name: string;
  readonly base: number;
  readonly drawn: boolean;
  /** The schedule's deliveries, by message number. */
  readonly planned: ReadonlyMap<number, PlannedDelivery> | undefined;
  /** Whether its deliveries are recorded. */
  readonly taken: boolean;
  sent: number;
}

export interface Lanes {
  readonly decisions: Decisions;
  /** What a node is called in names of decisions. */
  readonly nameOf: (node: number) => string;
  readonly types: Readonly<Record<Family, Map<string, MessageType>>>;
  readonly random: QuickRandom;
}

/** A fault that delays each message of some links, and so all that follow it. */
export interface Lag {
  readonly links: ReadonlySet<number>;
  /** Draws the delay of one message on a link with this entry of `distances`. */
  readonly drawUs: (distanceUs: number) => number;
}

export interface Hold {
  /** The message type, as in `raft append_request`; or a beginning of it. */
  readonly messageType: string;
  /** Sender and receiver, where only one link is meant. */
  readonly from: number | undefined;
  readonly to: number | undefined;
  /** How many of the matching messages are held, in millionths. */
  readonly millionths: number;
  readonly delay: Latency;
  /** Most copies delivered in the end: each message gets 0 to this many. */
  readonly maxCopies: number;
  /** Calls too: only where their own protocol says that they may come again. */
  readonly repeatsCalls: boolean;
}

/** Mutable: one is used for all messages. */
export interface Delivery {
  /** Held messages ignore the link's ordering and bandwidth. */
  held: boolean;
  /** Microseconds on the way, for each copy; none where it is lost. */
  readonly delays: number[];
}

/** Messages between servers, and the parts of a call. */
export type Family = "message" | "call" | "answer";
