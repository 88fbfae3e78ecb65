/** What the protection of lookups needs of a member, and the times that its parts share. */
import type { Key } from "../../base/bytes.ts";
import type { FeatureLevel } from "../../base/features.ts";
import type { Traits } from "../../protocol/clients.ts";
import type { Peer, Store } from "../../protocol/gen/metapb.ts";
import type { Status } from "../../protocol/status.ts";
import type { Server, Timers } from "../ports.ts";
import type { RpcCall } from "../rpc.ts";

/** The part of a call's timeout within which it is answered. */
const TIMEOUT_SHARE = 0.6;
/** The client's default timeout. A call without one is answered as if it had this. */
const USUAL_TIMEOUT_MS = 2000;
/**
 * Bounds the probes of a store to four a second. A route to a store that has died since is safe,
 * because `GetStore`, which precedes a first connection, has its own probe.
 */
export const ROUTE_PROBE_AGE_MS = 250;

export type LookupCall = RpcCall & { readonly timeoutMs: number };

/** Each fact about the cluster is according to this member's catalog. */
export interface LookupPorts<Call> {
  readonly timers: Timers;
  readonly member: Server;
  readonly ownName: string;
  /** The address by which the caller has reached this member. */
  ownAddress(call: Call): string;
  leads(): boolean;
  level(): FeatureLevel;
  storeOf(id: number): Store | undefined;
  /** The peers of the region that contains the key. */
  peersAt(key: Key): readonly Peer[];
  /** The status with which the caller's lack of permission ends the call, if it does. */
  denial(call: Call, request: unknown): Status | undefined;
  /** Tells whether the store accepts a connection, or has done so within `maxAgeMs`. */
  probe(store: Store, maxAgeMs: number, done: (accepts: boolean) => void): void;
  /** False with TLS, because a store may admit fewer certificates than the member does. */
  mayForward(): boolean;
  /** Passes the call on with the caller's rights and traits, and its answer back. */
  forward(call: Call, store: Store, request: unknown): void;
  protected(trait: keyof Traits): void;
}

export const patienceMs = ({ timeoutMs }: LookupCall): number =>
  TIMEOUT_SHARE * (timeoutMs === Number.POSITIVE_INFINITY ? USUAL_TIMEOUT_MS : timeoutMs);
