/**
 * Ends calls that wait at a store which no longer leads their region, such as a frozen one. A call
 * that is merely slow goes on: repeating it would add load, or make its result unknown.
 */
import { type Context, BatchGetRequest, RawBatchGetRequest } from "../../protocol/gen/kvrpcpb.ts";
import type { Error as RegionError } from "../../protocol/gen/errorpb.ts";
import type { Peer } from "../../protocol/gen/metapb.ts";
import type { TikvCall, TikvReply } from "../../protocol/services.ts";
import { UNAVAILABLE } from "../../protocol/status.ts";
import { Backoff } from "../calls/backoff.ts";
import { ClientError } from "../errors.ts";
import type { KeyFormat } from "../keyspaces/key-format.ts";
import type { Placement } from "../pd/placement.ts";
import type { Answer, CallOptions, Ports } from "../ports.ts";
import { contextOf, type Route } from "./regions.ts";
import { eitherOf, Ending } from "../calls/signals.ts";
import type { StoreCache } from "./stores.ts";

/** A call is slow after one to two such intervals, and its leader is then checked in each. */
const CHECK_MS = 1000;
/** For calls to PD, whose leader may have stopped together with the store. */
const LOOKUP_MS = 6000;

const REPLACED: Answer<never> = {
  ok: false,
  reason: "lost",
  code: UNAVAILABLE,
  message: "it does not answer, and another store leads the region",
};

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

export class SlowCalls {
  readonly #routing: Routing;
  readonly #isRaw: boolean;
  /** The calls in flight, by the signal that ends each. */
  readonly #calls = new Map<Ending, Route>();
  /** Stops the timer, which runs only while there are calls. */
  #idle: Ending | undefined;

  constructor(routing: Routing, isRaw: boolean) {
    this.#routing = routing;
    this.#isRaw = isRaw;
  }

  /** Calls the peer of `route`. The call is lost as soon as another store is known to lead. */
  send(
    route: Route,
    address: string,
    call: TikvCall,
    options: CallOptions,
  ): Promise<Answer<TikvReply>> {
    const { transport, direct } = this.#routing.ports;
    // An embedded database has one store.
    if (direct !== undefined) return transport.tikv(address, call, options);
    const replaced = new Ending();
    const { timeoutMs, signal } = options;
    const sent = transport.tikv(address, call, { timeoutMs, signal: eitherOf(replaced, signal) });
    this.#calls.set(replaced, route);
    if (this.#idle === undefined) void this.#run((this.#idle = new Ending()));
    return sent.then((answer) => {
      this.#calls.delete(replaced);
      if (this.#calls.size === 0) {
        this.#idle?.abort();
        this.#idle = undefined;
      }
      return replaced.aborted && !answer.ok ? REPLACED : answer;
    });
  }

  async #run(idle: Ending): Promise<void> {
    const { clock } = this.#routing.ports;
    for (;;) {
      const [earlier, startMs] = [[...this.#calls], clock.nowMs()];
      await clock.sleep(CHECK_MS, idle);
      // A closed clock does not sleep.
      if (idle.aborted || clock.nowMs() - startMs < CHECK_MS / 2) break;
      const leaders = new Map<number, Promise<number | undefined>>();
      for (const [replaced, route] of earlier) {
        if (!this.#calls.has(replaced)) continue;
        const { id, storeId } = route.peer;
        const leader = leaders.get(id) ?? this.#leaderOf(route);
        leaders.set(id, leader);
        void leader.then((store = storeId) => store !== storeId && replaced.abort());
      }
    }
    if (this.#idle === idle) this.#idle = undefined;
  }

  /**
   * The store that leads, if one is known. The other peers know that before PD, and a request makes
   * them campaign ahead of idle regions. PD also knows peers that the route lacks.
   */
  async #leaderOf({ region, peer }: Route): Promise<number | undefined> {
    const { ports, placement } = this.#routing;
    const others = region.peers.filter(({ id }) => id !== peer.id);
    const named = await Promise.all(others.map((other) => orUnknown(this.#ask(region, other))));
    const known = named.filter((store) => store !== undefined);
    if (known.length > 0) return known.find((store) => store !== peer.storeId) ?? peer.storeId;
    const backoff = new Backoff(ports, LOOKUP_MS, undefined);
    return (await orUnknown(placement.region(backoff, region.startKey)))?.leader?.storeId;
  }

  /** Returns the store that leads according to `peer`. */
  async #ask(region: Route["region"], peer: Peer): Promise<number | undefined> {
    const { ports, placement, stores, keys } = this.#routing;
    const backoff = new Backoff(ports, LOOKUP_MS, undefined);
    const address = await stores.addressOf(backoff, peer.storeId);
    if (address === undefined) return undefined;
    const read = emptyRead(this.#isRaw);
    const call = keys.call(read, contextOf(region, peer, await placement.clusterId(backoff)));
    const options = { timeoutMs: backoff.timeoutMs(CHECK_MS), signal: undefined };
    const answer = await ports.transport.tikv(address, call, options);
    if (!answer.ok) return undefined;
    const { regionError, error } = answer.reply.response as {
      readonly regionError?: RegionError;
      readonly error?: unknown;
    };
    return (regionError ?? error) === undefined
      ? peer.storeId
      : regionError?.notLeader?.leader?.storeId;
  }
}

const orUnknown = <T>(lookup: Promise<T>): Promise<T | undefined> =>
  lookup.catch((error: unknown) => {
    if (error instanceof ClientError) return undefined;
    throw error;
  });
