/**
 * Routes a key to the store that serves it: the region cache, store addresses, and the handling of
 * each region error, as in TiKV's clients.
 */
import { assert } from "../base/assert.ts";
import { EMPTY_KEY, inRange, type Key } from "../base/bytes.ts";
import type { KeyRange } from "../base/range.ts";
import type { Error as RegionError } from "../protocol/gen/errorpb.ts";
import type { Context } from "../protocol/gen/kvrpcpb.ts";
import type { TikvCall, TikvReply } from "../protocol/services.ts";
import { DEADLINE_EXCEEDED } from "../protocol/status.ts";
import type { Backoff } from "./backoff.ts";
import { finalFailure, isFinal, tooLargeFailure } from "./call-errors.ts";
import { causedBy, ClientError } from "./errors.ts";
import { OptionChecker, RAW_CLIENT_RULES, TXN_CLIENT_RULES } from "./options.ts";
import { type Endpoints, Placement } from "./placement.ts";
import type { Answer, CallFailure, Observer, Ports } from "./ports.ts";
import { nearestReader, type ReadFrom, readerOf } from "./reading.ts";
import { contextOf, isEarlier, RegionCache, type Route } from "./regions.ts";
import { MessageTooLarge } from "./reply-size.ts";
import { CALL_WITHIN_MS, type SendOptions } from "./send-options.ts";
import { SlowCalls } from "./slow-calls.ts";
import { StoreCache } from "./stores.ts";
import { tracerOf } from "./keyspace-errors.ts";
import { KeyFormat } from "./key-format.ts";
import { Fencing } from "./write-fence.ts";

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
/** Longest wait for a replica that is asked instead of the leader. */
const ASIDE_WITHIN_MS = 2000;

/** Greater than all keys, unless a cluster allows keys longer than the default 8 KiB. */
export const LAST_KEY: Key = "\u00ff".repeat((8 << 10) + 1) as Key;

export class Cluster {
  readonly ports: Ports;
  readonly placement: Placement;
  readonly options: OptionChecker;
  readonly keys: KeyFormat;
  readonly regions: RegionCache = new RegionCache();
  readonly stores: StoreCache;
  readonly trace: Observer["trace"];
  readonly fencing: Fencing;
  readonly #slowCalls: SlowCalls;

  /** With the name of a `keyspace`, requests use API version 2. */
  constructor(ports: Ports, endpoints: Endpoints, space: KeySpace, keyspace?: string) {
    this.ports = ports;
    this.placement = new Placement(ports, endpoints, keyspace);
    const rules = space === "raw" ? RAW_CLIENT_RULES : TXN_CLIENT_RULES;
    this.options = new OptionChecker(rules, ports.warn, ports.observer?.useSignal);
    this.trace = tracerOf(ports, keyspace);
    this.stores = new StoreCache(ports, this.placement);
    this.keys = new KeyFormat(space, this.placement, ports.keys);
    this.fencing = new Fencing(ports, (message) => this.options.warnOnce(message));
    this.#slowCalls = new SlowCalls(this, space === "raw");
  }

  /** The region that holds `key`. */
  async locate(backoff: Backoff, key: Key): Promise<Located> {
    if (!this.keys.isLoaded) await this.keys.load(backoff);
    return this.locatePlace(backoff, this.keys.regionKey(key));
  }

  /** The region that holds `place`: a key, or a bound, as the placement driver knows it. */
  async locatePlace(backoff: Backoff, place: Key): Promise<Located> {
    if (!this.keys.isLoaded) await this.keys.load(backoff);
    let route = this.regions.get(place);
    while (route === undefined) {
      const found = await this.placement.region(backoff, place);
      if (found !== undefined) route = this.regions.put(found);
      if (route === undefined)
        await backoff.wait("region_miss", "PD has no region for the key: is a store running?");
    }
    return this.#located(route);
  }

  /** The region that holds the keys just before `end`. An empty `end` is unbounded. */
  async locateBefore(backoff: Backoff, end: Key): Promise<Located> {
    if (end === EMPTY_KEY) return this.#locateLast(backoff);
    for (;;) {
      const located = await this.locate(backoff, end);
      if (located.start < end) return located;
      const { startKey } = located.route.region;
      const found = await this.placement.previousRegion(backoff, startKey);
      // It may have been merged or split meanwhile, so check that it ends at `startKey`.
      const route = found?.region.endKey === startKey ? this.regions.put(found) : undefined;
      if (route !== undefined) return this.#located(route);
      this.regions.forget(located.route);
      await backoff.wait("region_miss", "PD has no region before the key");
    }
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
    for (const item of items) {
      const key = keyOf(item);
      if (located === undefined || !inRange(key, located.start, located.end))
        located = await this.locate(backoff, key);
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
        const sent = await this.#readAside(backoff, route, readFrom, options, make);
        if (sent !== undefined) return sent;
        readFrom = undefined;
      }
      const address = await this.addressOf(backoff, route);
      if (address === undefined) {
        await backoff.wait("region_miss", `store ${route.peer.storeId} was removed`);
        return { type: "moved" };
      }
      const call = this.keys.call(make, await this.#context(backoff, route));
      this.placement.checkTimestamp(call);
      let timeoutMs = 0;
      const send = (one: TikvCall): Promise<Answer<TikvReply>> => {
        timeoutMs = backoff.growingTimeoutMs(options.timeoutMs);
        return this.#slowCalls.send(route, address, one, { timeoutMs, signal: backoff.signal });
      };
      const { isFenced = false, write } = options;
      const answer = await (isFenced ? this.fencing.send(call, send, write) : send(call));
      backoff.reached = true;
      if (answer.ok) {
        this.stores.noteReply(route.peer.storeId);
        assert(answer.reply.method === call.method, "an answer is to the call that was made");
        const response = this.keys.response(answer.reply) as ResponseOf<M>;
        const { regionError } = response as { readonly regionError?: RegionError | undefined };
        if (regionError === undefined) return { type: "reply", response };
        if (await this.#moved(backoff, route, regionError, options)) return { type: "moved" };
      } else {
        // A caller that sets a shorter timeout prefers to try another peer.
        if (answer.code === DEADLINE_EXCEEDED && timeoutMs >= CALL_WITHIN_MS)
          backoff.noteExpired(timeoutMs);
        await this.#onFailure(backoff, route, answer, options);
      }
      const next = this.regions.get(route.region.startKey);
      if (next === undefined || next.region !== route.region) return { type: "moved" };
      attempts = next.peer.id === route.peer.id ? attempts + 1 : 1;
      // A peer that keeps failing may be a deposed leader that does not know it. Try the others.
      if (attempts % MOST_ATTEMPTS === 0) this.regions.turnTo(next, undefined);
      route = next;
    }
  }

  /**
   * Tries a replica read or a stale read once. Undefined if the caller should fall back to the
   * leader.
   */
  async #readAside<M extends TikvCall["method"]>(
    backoff: Backoff,
    route: Route,
    readFrom: ReadFrom,
    options: SendOptions,
    make: (context: Context) => Extract<TikvCall, { readonly method: M }>,
  ): Promise<Sent<M> | undefined> {
    const { labels } = readFrom;
    const { random } = this.ports;
    const near =
      labels === undefined
        ? undefined
        : await this.stores.matching(backoff, route.region.peers, labels);
    const peer =
      near === undefined
        ? readerOf(route, readFrom, random)
        : nearestReader(near, route.peer, readFrom, random);
    if (peer === undefined) return undefined;
    const address = await this.stores.addressOf(backoff, peer.storeId);
    if (address === undefined) return undefined;
    const context = await this.#context(backoff, { region: route.region, peer });
    const { stale } = readFrom;
    const call = this.keys.call(make, {
      ...context,
      staleRead: stale,
      replicaRead: !stale && peer.id !== route.peer.id,
    });
    this.placement.checkTimestamp(call);
    const timeoutMs = backoff.timeoutMs(Math.min(options.timeoutMs, ASIDE_WITHIN_MS));
    const { signal } = backoff;
    const answer = await this.ports.transport.tikv(address, call, { timeoutMs, signal });
    if (!answer.ok) {
      if (answer.reason === "cancelled")
        throw causedBy(signal, new ClientError("cancelled", "cancelled"));
      const final = finalFailure(answer);
      if (final instanceof MessageTooLarge) throw final;
      this.stores.avoid(peer.storeId);
      return undefined;
    }
    assert(answer.reply.method === call.method, "an answer is to the call that was made");
    const response = this.keys.response(answer.reply) as ResponseOf<M>;
    const { regionError } = response as { readonly regionError?: RegionError | undefined };
    if (regionError?.raftEntryTooLarge !== undefined) throw tooLargeFailure(regionError.message);
    // The nearby replica has moved away: without a new route every read would try it first.
    if (near !== undefined && regionError?.regionNotFound !== undefined) this.regions.forget(route);
    return regionError === undefined ? { type: "reply", response } : undefined;
  }

  #located(route: Route): Located {
    const { startKey, endKey } = route.region;
    return { route, start: this.keys.userKey(startKey), end: this.keys.userKey(endKey) };
  }

  async #context(
    backoff: Backoff,
    { region, peer }: Pick<Route, "region" | "peer">,
  ): Promise<Context> {
    const context = contextOf(region, peer, await this.placement.clusterId(backoff));
    const { requestSource } = this.ports;
    return requestSource === undefined ? context : { ...context, requestSource };
  }

  /** Handles a call that got no reply, or a gRPC error. */
  async #onFailure(
    backoff: Backoff,
    route: Route,
    { reason, code, message }: CallFailure,
    { repeatable }: SendOptions,
  ): Promise<void> {
    if (reason === "cancelled") {
      // The store may still execute the call.
      backoff.uncertain = true;
      const error = repeatable
        ? new ClientError("cancelled", "cancelled")
        : new ClientError("undetermined", "cancelled after the request was sent");
      throw causedBy(backoff.signal, error);
    }
    const final = finalFailure({ reason, code, message });
    if (final !== undefined) throw final;
    // Otherwise each region on a store that hangs would cost a timeout of its own.
    if (reason === "lost" && this.stores.noteLoss(route.peer.storeId, route.region.id)) {
      this.regions.turnFrom(route.peer.storeId);
    }
    // The store may be down or have a new address, so try another peer.
    this.stores.forgetAddress(route.peer.storeId);
    this.regions.turnTo(route, undefined);
    if (reason === "lost" && !repeatable) {
      throw new ClientError(
        "undetermined",
        `no reply from store ${route.peer.storeId}: ${message}`,
      );
    }
    if (reason === "lost") backoff.uncertain = true;
    await backoff.wait("store_rpc", `store ${route.peer.storeId}: ${message}`);
  }

  /** Updates the caches from the error, and backs off. True if the region has changed. */
  async #moved(
    backoff: Backoff,
    route: Route,
    error: RegionError,
    { repeatable }: SendOptions,
  ): Promise<boolean> {
    const because = error.message;
    if (error.notLeader !== undefined) {
      const { leader } = error.notLeader;
      this.regions.turnTo(route, leader);
      if (leader === undefined) await backoff.wait("region_scheduling", because);
      return false;
    }
    if (error.epochNotMatch !== undefined) {
      return this.#onNewEpoch(backoff, route, error.epochNotMatch.currentRegions, because);
    }
    if (error.undeterminedResult !== undefined) {
      if (!repeatable) throw new ClientError("undetermined", because);
      backoff.uncertain = true;
    }
    if (error.raftEntryTooLarge !== undefined) throw tooLargeFailure(because);
    if (isFinal(error)) throw new ClientError("refused", because);
    if (error.serverIsBusy !== undefined) {
      const { backoffMs, reason } = error.serverIsBusy;
      await backoff.wait("server_busy", `the store is busy: ${reason}`, backoffMs);
      return false;
    }
    if (error.diskFull !== undefined) {
      await backoff.wait("disk_full", because);
      return false;
    }
    if (error.maxTimestampNotSynced !== undefined) {
      await backoff.wait("max_timestamp_not_synced", because);
      return false;
    }
    if (error.readIndexNotReady !== undefined || error.proposalInMergingMode !== undefined) {
      await backoff.wait("not_ready", because);
      return false;
    }
    if (error.staleCommand !== undefined || error.undeterminedResult !== undefined) {
      await backoff.wait("stale_command", because);
      return false;
    }
    if (error.storeNotMatch !== undefined) this.stores.forgetAddress(route.peer.storeId);
    this.regions.forget(route);
    await backoff.wait("region_miss", because);
    return true;
  }

  /** Either the store has newer regions for the range, or its epoch is older than the client's. */
  async #onNewEpoch(
    backoff: Backoff,
    route: Route,
    regions: readonly Route["region"][],
    because: string,
  ): Promise<boolean> {
    if (regions.some((other) => isEarlier(other, route.region))) {
      await backoff.wait("region_miss", because);
      return false;
    }
    this.regions.forget(route);
    for (const region of regions) {
      // They were one region until recently, so the replying store probably leads all of them.
      const leader = region.peers.find(({ storeId }) => storeId === route.peer.storeId);
      this.regions.put({ region, leader });
    }
    if (regions.length === 0) await backoff.wait("region_miss", because);
    return true;
  }
}
