/**
 * Routes a key to the store that serves it, and repeats a call until that store replies.
 */
import { assert } from "../../../engine/base/assert.ts";
import { EMPTY_KEY, inRange, type Key } from "../../../engine/base/bytes.ts";
import type { KeyRange } from "../../../engine/base/range.ts";
import type { Error as RegionError } from "../../../engine/protocol/gen/errorpb.ts";
import type { Context } from "../../../engine/protocol/gen/kvrpcpb.ts";
import type { TikvCall, TikvReply } from "../../../engine/protocol/services.ts";
import { DEADLINE_EXCEEDED } from "../../../engine/protocol/status.ts";
import type { Backoff } from "../calls/backoff.ts";
import { OptionChecker, RAW_CLIENT_RULES, TXN_CLIENT_RULES } from "../options.ts";
import { type Endpoints, Placement, type RegionRoute } from "../pd/placement.ts";
import type { Answer, Observer, Ports } from "../ports.ts";
import { RegionCache, type Route } from "./regions.ts";
import { CALL_WITHIN_MS, REPEATABLE, type SendOptions } from "./send-options.ts";
import { CallContexts } from "./call-context.ts";
import { SlowCalls } from "./slow-calls.ts";
import { StoreCache } from "./stores.ts";
import { tracerOf } from "../keyspaces/keyspace-errors.ts";
import { KeyFormat } from "../keyspaces/key-format.ts";
import { LeaderSearches } from "./leader-searches.ts";
import { FEW_KEYS, RegionLookups } from "./region-lookups.ts";
import { SwapPermits } from "./swap-permits.ts";
import { overloadOf, RouteErrors } from "./route-errors.ts";
import { SchemaLeases } from "../calls/schema-leases.ts";
import { SharedLookups } from "../calls/shared-lookups.ts";
import { Fencing } from "./write-fence.ts";
import { emptyRead, Probes } from "./probes.ts";
import { StoreHealth } from "./store-health.ts";
import type { Peer } from "../../../engine/protocol/gen/metapb.ts";
import { PeerRefresh } from "./peer-refresh.ts";
import { readAtReplica } from "./replica-reads.ts";

/**
 * The encoding of keys in PD's region bounds: raw keys are unchanged, transactional ones are
 * memcomparable.
 */
export type KeySpace = "raw" | "transactional";

/** A region and its range, in the user's keys. */
export interface Located extends KeyRange {
  readonly route: Route;
}

/** The outcome of a call to one region. */
export type Sent<M extends TikvCall["method"]> =
  | { readonly type: "reply"; readonly response: ResponseOf<M> }
  /** The region has changed, so the caller must group its keys by region again. */
  | { readonly type: "moved" };

export type ResponseOf<M extends TikvCall["method"]> = Extract<
  TikvReply,
  { readonly method: M }
>["response"];

export { REPEATABLE, type SendOptions } from "./send-options.ts";

/** Attempts at one peer before the next peer is tried, as in the Go client. */
const MOST_ATTEMPTS = 10;
const PROBE: SendOptions = { ...REPEATABLE, isProbe: true };

/** Greater than all keys, unless a cluster allows keys longer than the default 8 KiB. */
export const LAST_KEY: Key = "\u00ff".repeat((8 << 10) + 1) as Key;

export class Cluster {
  readonly ports: Ports;
  readonly placement: Placement;
  readonly options: OptionChecker;
  readonly keys: KeyFormat;
  readonly regions: RegionCache = new RegionCache();
  readonly schemaLeases: SchemaLeases = new SchemaLeases();
  readonly stores: StoreCache;
  readonly health: StoreHealth;
  readonly peerRefresh: PeerRefresh;
  readonly trace: Observer["trace"];
  readonly fencing: Fencing;
  readonly searches: LeaderSearches;
  /** The keys and ranges that have a raw write which has not ended. */
  queuedRawWrites = 0;
  readonly #slowCalls: SlowCalls;
  readonly #lookups: RegionLookups;
  readonly #previousRegions = new SharedLookups<Key, RegionRoute | undefined>();
  readonly #errors: RouteErrors;
  readonly #swaps: SwapPermits;
  readonly #contexts: CallContexts;
  /** Decoding a region's borders for each call would cost more than finding the region. */
  readonly #locatedRoutes = new WeakMap<Route, Located>();

  /** With the name of a `keyspace`, requests use API version 2. */
  constructor(ports: Ports, endpoints: Endpoints, space: KeySpace, keyspace?: string) {
    this.ports = ports;
    this.placement = new Placement(ports, endpoints, keyspace);
    const rules = space === "raw" ? RAW_CLIENT_RULES : TXN_CLIENT_RULES;
    this.options = new OptionChecker(rules, ports.warn, ports.observer?.useSignal);
    this.trace = tracerOf(ports, keyspace);
    this.stores = new StoreCache(ports, this.placement);
    this.keys = new KeyFormat(space, this.placement, ports.keys);
    this.fencing = new Fencing(ports, this.stores);
    const probes = new Probes(this, space === "raw");
    this.health = new StoreHealth(this, probes);
    this.peerRefresh = new PeerRefresh(ports, this.placement, this.regions);
    this.#slowCalls = new SlowCalls(ports, probes);
    this.#contexts = new CallContexts(ports);
    this.#swaps = new SwapPermits(ports.clock);
    this.#lookups = new RegionLookups(ports, this.placement, this.regions);
    const read = emptyRead(space === "raw");
    this.searches = new LeaderSearches((backoff, route) => this.#probe(backoff, route, read));
    this.#errors = new RouteErrors(
      this.regions,
      this.stores,
      this.health,
      this.searches,
      ports.database,
    );
  }

  /** What raw writes hold now, for the simulator's audit of leaks. */
  *held(): Generator<string, void> {
    if (!this.fencing.isIdle) yield "a permit of a raw write";
    if (!this.#swaps.isIdle) yield "a permit of a compare-and-swap";
    if (this.queuedRawWrites > 0) yield "the keys of a raw write";
  }

  /** The region that holds `key`. */
  async locate(backoff: Backoff, key: Key): Promise<Located> {
    if (!this.keys.isLoaded) await this.keys.load(backoff);
    return this.locatePlace(backoff, this.keys.regionKey(key));
  }

  /** The region that holds `place`: a key, or a bound, as the placement driver knows it. */
  async locatePlace(backoff: Backoff, place: Key): Promise<Located> {
    if (!this.keys.isLoaded) await this.keys.load(backoff);
    return this.#located(this.regions.get(place) ?? (await this.#lookups.find(backoff, place)));
  }

  /** The region that holds the keys just before `end`. An empty `end` is unbounded. */
  async locateBefore(backoff: Backoff, end: Key): Promise<Located> {
    if (end === EMPTY_KEY) return this.#locateLast(backoff);
    let located = await this.locate(backoff, end);
    // Regions between raw borders hold no transactional key, so several may begin at `end`.
    while (located.start >= end) {
      const { startKey } = located.route.region;
      const route =
        this.regions.endingAt(startKey) ?? (await this.#lookUpBefore(backoff, startKey));
      if (route === undefined) {
        this.regions.forget(located.route);
        await backoff.wait("region_miss", "PD has no region before the key");
      }
      located = route === undefined ? await this.locate(backoff, end) : this.#located(route);
    }
    return located;
  }

  async #lookUpBefore(backoff: Backoff, startKey: Key): Promise<Route | undefined> {
    const found = await this.#previousRegions.run(backoff, startKey, (own) =>
      this.placement.previousRegion(own, startKey),
    );
    // The region may have been merged or split meanwhile, so check that it ends at `startKey`.
    return found?.region.endKey === startKey ? this.regions.put(found) : undefined;
  }

  async #locateLast(backoff: Backoff): Promise<Located> {
    let located = await this.locate(backoff, LAST_KEY);
    while (located.end !== EMPTY_KEY) located = await this.locate(backoff, located.end);
    return located;
  }

  /** Undefined if the route's store was removed. */
  async addressOf(backoff: Backoff, route: Route): Promise<string | undefined> {
    const address = await this.stores.addressOf(backoff, route.peer.storeId);
    if (address === undefined) this.regions.forget(route);
    return address;
  }

  /** Groups `items` by region, in the order of each region's first item. */
  async group<T>(
    backoff: Backoff,
    items: readonly T[],
    keyOf: (item: T) => Key,
  ): Promise<readonly { readonly located: Located; readonly items: readonly T[] }[]> {
    const groups = new Map<number, { located: Located; items: T[] }>();
    let located: Located | undefined;
    let misses = 0;
    for (const item of items) {
      const key = keyOf(item);
      if (located === undefined || !inRange(key, located.start, located.end)) {
        if (!this.keys.isLoaded) await this.keys.load(backoff);
        const place = this.keys.regionKey(key);
        const known = this.regions.get(place);
        // The keys lie in many unknown regions, so the others are looked up together.
        if (known === undefined && ++misses === FEW_KEYS)
          await this.#lookups.load(
            backoff,
            items.map((one) => this.keys.regionKey(keyOf(one))),
          );
        located =
          known === undefined ? await this.locatePlace(backoff, place) : this.#located(known);
      }
      const { id } = located.route.region;
      const group = groups.get(id);
      if (group === undefined) groups.set(id, { located, items: [item] });
      else group.items.push(item);
    }
    return [...groups.values()];
  }

  /** Sends the call to the region that holds `key`, and retries until it has a reply. */
  async send<M extends TikvCall["method"]>(
    backoff: Backoff,
    key: Key,
    options: SendOptions,
    make: (context: Context) => Extract<TikvCall, { readonly method: M }>,
  ): Promise<ResponseOf<M>> {
    for (;;) {
      const located = await this.locate(backoff, key);
      const sent = await this.sendTo(backoff, located, options, make);
      if (sent.type === "reply") return sent.response;
    }
  }

  /** Sends the call to this region, and retries until it has a reply or the region changes. */
  async sendTo<M extends TikvCall["method"]>(
    backoff: Backoff,
    located: Located,
    options: SendOptions,
    make: (context: Context) => Extract<TikvCall, { readonly method: M }>,
  ): Promise<Sent<M>> {
    let { route } = located;
    let { readFrom } = options;
    let attempts = 1;
    for (;;) {
      if (readFrom !== undefined) {
        const { region } = route;
        const contextAt = (peer: Peer): Promise<Context> =>
          this.#context(backoff, { region, peer });
        const read = await readAtReplica(this, backoff, {
          route,
          readFrom,
          options,
          contextAt,
          make,
        });
        if (read !== undefined) return { type: "reply", response: read as ResponseOf<M> };
        readFrom = undefined;
      }
      const turn = this.#turnOf(backoff, route, options);
      if (turn !== undefined) {
        await turn;
        const current = this.regions.get(route.region.startKey);
        if (current?.region !== route.region) return { type: "moved" };
        route = current;
      }
      const address = await this.addressOf(backoff, route);
      if (address === undefined) {
        await backoff.wait("region_miss", `store ${route.peer.storeId} was removed`);
        return { type: "moved" };
      }
      const context = await this.#context(backoff, route);
      const remake = (): TikvCall => this.keys.call(make, context);
      const call = remake();
      this.placement.checkTimestamp(call);
      let timeoutMs = 0;
      const send = (one: TikvCall): Promise<Answer<TikvReply>> => {
        timeoutMs = backoff.timeoutMs(backoff.sent.nextTimeoutMs(options.timeoutMs));
        backoff.sent.count += 1;
        return this.#slowCalls.send(route, address, one, { timeoutMs, signal: backoff.signal });
      };
      const answer = await this.#inTurn(backoff, route, call, () =>
        options.isFenced === true
          ? this.fencing.send(call, send, options.write, remake)
          : send(call),
      );
      if (answer === undefined) return { type: "moved" };
      const overload = overloadOf(answer);
      const isUnsent = !answer.ok && answer.isUnsent === true;
      backoff.sent.reached ||= overload === undefined && !isUnsent;
      if (overload !== undefined) await this.#errors.onOverload(backoff, route, overload);
      else if (isUnsent) await this.#errors.onUnsent(backoff, route, answer, options);
      else if (answer.ok) {
        this.health.noteReply(route.peer.storeId);
        assert(answer.reply.method === call.method, "an answer is to the call that was made");
        const response = this.keys.response(answer.reply) as ResponseOf<M>;
        const { regionError } = response as { readonly regionError?: RegionError | undefined };
        if (regionError === undefined) return { type: "reply", response };
        backoff.sent.isRepeated = true;
        if (await this.#errors.onRegionError(backoff, route, regionError, options))
          return { type: "moved" };
      } else {
        // A caller that sets a shorter timeout prefers to try another peer.
        if (answer.code === DEADLINE_EXCEEDED && timeoutMs >= CALL_WITHIN_MS)
          backoff.sent.noteExpired(timeoutMs);
        await this.#errors.onFailure(backoff, route, answer, options);
        backoff.sent.isRepeated = true;
      }
      const next = this.regions.get(route.region.startKey);
      if (next === undefined || next.region !== route.region) return { type: "moved" };
      attempts = next.peer.id === route.peer.id ? attempts + 1 : 1;
      // A peer that keeps failing may be a deposed leader that does not know it. Try the others.
      if (attempts % MOST_ATTEMPTS === 0) this.regions.turnTo(next, undefined);
      route = next;
    }
  }

  /** Returns a promise if the call must wait for a permit of raw writes, or for a leader search. */
  #turnOf(
    backoff: Backoff,
    route: Route,
    { write, isProbe }: SendOptions,
  ): Promise<void> | undefined {
    const admission = write && this.fencing.admit(backoff, write, route.region.id);
    if (admission !== undefined || isProbe === true) return admission;
    return this.searches.isRunning(route) ? this.searches.join(backoff, route) : undefined;
  }

  /** Sends the call in its turn. Undefined if the route has changed while it waited. */
  #inTurn(
    backoff: Backoff,
    route: Route,
    call: TikvCall,
    send: () => Promise<Answer<TikvReply>>,
  ): Promise<Answer<TikvReply> | undefined> {
    const answering: Promise<Answer<TikvReply> | undefined> =
      call.method === "RawCompareAndSwap"
        ? this.#swaps.run(backoff, route, () => this.regions.hasMoved(route), send)
        : send();
    return this.health.countCall(route.peer.storeId, answering);
  }

  #located(route: Route): Located {
    let located = this.#locatedRoutes.get(route);
    if (located === undefined) {
      const { startKey, endKey } = route.region;
      located = { route, start: this.keys.userKey(startKey), end: this.keys.userKey(endKey) };
      this.#locatedRoutes.set(route, located);
    }
    return located;
  }

  async #context(backoff: Backoff, route: Pick<Route, "region" | "peer">): Promise<Context> {
    return this.#contexts.make(backoff, route, await this.placement.clusterId(backoff));
  }

  /** Sends `read` until the region's leader replies, or the region has split or merged. */
  async #probe(
    backoff: Backoff,
    { region }: Route,
    read: (context: Context) => TikvCall,
  ): Promise<void> {
    for (;;) {
      const located = await this.locatePlace(backoff, region.startKey);
      if (located.route.region.regionEpoch?.version !== region.regionEpoch?.version) return;
      if ((await this.sendTo(backoff, located, PROBE, read)).type === "reply") return;
    }
  }
}
