/** Asks a region's peers whether they answer, and which of them leads. */
import {
  type Context,
  BatchGetRequest,
  RawBatchGetRequest,
} from "../../../engine/protocol/gen/kvrpcpb.ts";
import type { Error as RegionError } from "../../../engine/protocol/gen/errorpb.ts";
import type { Peer } from "../../../engine/protocol/gen/metapb.ts";
import type { TikvCall } from "../../../engine/protocol/services.ts";
import { Backoff } from "../calls/backoff.ts";
import type { KeyFormat } from "../keyspaces/key-format.ts";
import type { Placement } from "../pd/placement.ts";
import type { Ports } from "../ports.ts";
import { contextOf, type Route } from "./regions.ts";
import type { StoreCache } from "./stores.ts";
import { orUnknown } from "../calls/background.ts";
import { PERMISSION_DENIED } from "../../../engine/protocol/status.ts";
import { leaveWrongStore } from "../calls/wrong-node.ts";

/** A store that does not answer a probe within this time counts as silent. */
export const PROBE_MS = 1000;
/** For calls to PD, whose leader may have stopped together with the store. */
const LOOKUP_MS = 6000;

/** A read of no keys. A leader answers it, and a follower names its leader. */
export const emptyRead =
  (isRaw: boolean) =>
  (context: Context): TikvCall =>
    isRaw
      ? { method: "RawBatchGet", request: RawBatchGetRequest.make({ context }) }
      : { method: "KvBatchGet", request: BatchGetRequest.make({ context }) };

interface Routing {
  readonly ports: Ports;
  readonly placement: Placement;
  readonly stores: StoreCache;
  readonly keys: KeyFormat;
}

export type ReadFlags = Pick<Context, "replicaRead" | "staleRead">;

export interface ProbeReply {
  /** The leader, according to the peer. */
  readonly leader?: Peer | undefined;
  readonly regionError?: RegionError | undefined;
}

export class Probes {
  readonly #routing: Routing;
  readonly #read: (context: Context) => TikvCall;

  constructor(routing: Routing, isRaw: boolean) {
    this.#routing = routing;
    this.#read = emptyRead(isRaw);
  }

  /**
   * The peer that leads, if one is known. The other peers know that before PD, and a request makes
   * them campaign ahead of idle regions. PD also knows peers that the route lacks.
   */
  async leaderOf({ region, peer }: Route): Promise<Peer | undefined> {
    const { ports, placement } = this.#routing;
    const others = region.peers.filter(({ id }) => id !== peer.id);
    const replies = await Promise.all(others.map((other) => orUnknown(this.ask(region, other))));
    const named = replies.flatMap((reply) => reply?.leader ?? []);
    if (named.length > 0) return named.find(({ storeId }) => storeId !== peer.storeId) ?? peer;
    const backoff = new Backoff(ports, LOOKUP_MS, undefined);
    const leader = (await orUnknown(placement.region(backoff, region.startKey)))?.leader;
    // TiKV's PD gives an unknown leader as a peer with id 0.
    return leader?.id === 0 ? undefined : leader;
  }

  /** Sends `peer` a read of no keys. Undefined if no reply comes within `timeoutMs`. */
  async ask(
    region: Route["region"],
    peer: Peer,
    timeoutMs: number = PROBE_MS,
    flags?: ReadFlags,
  ): Promise<ProbeReply | undefined> {
    const { ports, placement, stores, keys } = this.#routing;
    const backoff = new Backoff(ports, LOOKUP_MS, undefined);
    const address = await stores.addressOf(backoff, peer.storeId);
    if (address === undefined) return undefined;
    const context = contextOf(region, peer, await placement.clusterId(backoff));
    const call = keys.call(this.#read, { ...context, ...flags });
    const options = { timeoutMs: backoff.timeoutMs(timeoutMs), signal: undefined };
    const answer = await ports.transport.tikv(address, call, options);
    leaveWrongStore(ports.transport, address, answer);
    // A store that denies the user this read has answered nevertheless.
    if (!answer.ok) return answer.code === PERMISSION_DENIED ? {} : undefined;
    const { regionError, error } = answer.reply.response as {
      readonly regionError?: RegionError;
      readonly error?: unknown;
    };
    const leader = (regionError ?? error) === undefined ? peer : regionError?.notLeader?.leader;
    return { leader, regionError };
  }
}
