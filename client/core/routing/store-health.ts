/**
 * The client's one record of each store's health. Calls, replica reads and watches all report to it
 * and consult it. A caller that stops waiting proves nothing about a store, so it only starts a
 * probe, and the probe changes the routes.
 */
import type { Peer } from "../../../engine/protocol/gen/metapb.ts";
import { Background, FAILOVER_MS } from "../calls/background.ts";
import type { Backoff } from "../calls/backoff.ts";
import type { Ports } from "../ports.ts";
import { PROBE_MS, type ProbeReply, type Probes } from "./probes.ts";
import type { RegionCache, Route } from "./regions.ts";
import { StoreRefusals } from "./store-refusals.ts";
import type { StoreCache } from "./stores.ts";

/** Longest wait for a replica that is asked instead of the leader. */
export const REPLICA_READ_MS = 2000;
/** A read that is given up sooner does not show that its store is slow. */
const MIN_SLOW_READ_MS = 50;
/** For this long, a store must be faster than the read that it has failed. */
const SLOW_FOR_MS = 60_000;
/**
 * A replica with so many calls may only be overloaded, and avoiding it would overload the others.
 * It gets this many of its callers' deadlines to work off its backlog, up to a limit.
 */
const BUSY_CALLS = 8;
const BACKLOG_DEADLINES = 4;
const MAX_BACKLOG_MS = 6000;
/** A store that has confirmed a route is not probed again for this long. */
const CONFIRMED_MS = 100;

class Health {
  /** The region of the first call that was lost since the store's last reply. */
  silentRegion: number | undefined;
  /** True if the store has answered nothing since it failed a probe and lost a leadership. */
  isDown = false;
  /** If set, replica reads avoid the store until it answers a probe within `withinMs`. */
  avoided: { readonly sinceMs: number; readonly withinMs: number } | undefined;
  /** When the first replica read was given up since its last reply. */
  lateSinceMs: number | undefined;
  fastestReadMs: number | undefined;
  replies = 0;
  callsInFlight = 0;
  /** The probes of its routes that are running. */
  routeProbes = 0;
  /** When all routes last turned from it, when it confirmed one, and when its reads were probed. */
  turnedMs = -Infinity;
  confirmedMs = -Infinity;
  readsProbedMs = -Infinity;
}

interface Routing {
  readonly ports: Ports;
  readonly regions: RegionCache;
  readonly stores: StoreCache;
}

export class StoreHealth {
  readonly refusals: StoreRefusals;
  readonly #routing: Routing;
  readonly #probes: Probes;
  readonly #records = new Map<number, Health>();
  /** By the id of the peer, and by that of the store. */
  readonly #routeProbes: Background<number>;
  readonly #readProbes: Background<number>;

  constructor(routing: Routing, probes: Probes) {
    this.#routing = routing;
    this.#probes = probes;
    this.refusals = new StoreRefusals(routing.ports.clock);
    this.#routeProbes = new Background(routing.ports, FAILOVER_MS);
    this.#readProbes = new Background(routing.ports, FAILOVER_MS);
  }

  /** Whether a call to the store was lost since its last reply. */
  isSilent(storeId: number): boolean {
    return this.#of(storeId).silentRegion !== undefined;
  }

  isDown(storeId: number): boolean {
    return this.#of(storeId).isDown;
  }

  /** Counts a call as in flight until `answering` settles, and returns `answering`. */
  countCall<T>(storeId: number, answering: Promise<T>): Promise<T> {
    // An embedded database is never probed.
    if (this.#routing.ports.direct !== undefined) return answering;
    const health = this.#of(storeId);
    health.callsInFlight += 1;
    const onEnd = (): void => void (health.callsInFlight -= 1);
    void answering.then(onEnd, onEnd);
    return answering;
  }

  noteReply(storeId: number): void {
    const health = this.#of(storeId);
    health.silentRegion = undefined;
    health.lateSinceMs = undefined;
    health.isDown = false;
    health.replies += 1;
  }

  /** After losses in two regions all routes turn, so that not each costs a timeout of its own. */
  noteLoss({ region, peer: { storeId } }: Route): void {
    const health = this.#of(storeId);
    health.silentRegion ??= region.id;
    if (health.silentRegion !== region.id) this.#turnFrom(storeId);
    this.noteFailedRead(storeId);
  }

  /** A caller has stopped waiting for the route's peer. */
  suspect(route: Route): void {
    const { id, storeId } = route.peer;
    const health = this.#of(storeId);
    if (health.isDown) this.#routing.regions.turnTo(route, undefined);
    if (this.#nowMs() - health.confirmedMs < CONFIRMED_MS) return;
    // A probe for each region would add to an overload, and one suffices to find a failed store.
    if (health.routeProbes > 0 && this.#isBusy(storeId)) return;
    this.#routeProbes.start(id, (backoff) => {
      health.routeProbes += 1;
      return this.#probeRoute(backoff, route).finally(() => (health.routeProbes -= 1));
    });
  }

  /** A replica read or a feed has failed at the store. */
  noteFailedRead(storeId: number): void {
    this.#of(storeId).avoided = { sinceMs: this.#nowMs(), withinMs: REPLICA_READ_MS };
  }

  /** A caller has stopped waiting for a replica read at `peer`. */
  noteAbandonedRead(route: Route, peer: Peer, staleRead: boolean, waitedMs: number): void {
    // A follower waits for its leader, so the leader may be the one that has failed.
    this.suspect(route);
    const [health, nowMs] = [this.#of(peer.storeId), this.#nowMs()];
    const lateMs = nowMs - (health.lateSinceMs ??= nowMs);
    if (
      this.#isBusy(peer.storeId) &&
      lateMs < Math.min(BACKLOG_DEADLINES * waitedMs, MAX_BACKLOG_MS)
    )
      return;
    const { replies, fastestReadMs } = health;
    const firstMs = waitedMs < MIN_SLOW_READ_MS ? PROBE_MS : 0;
    const usualMs = fastestReadMs === undefined ? firstMs : 2 * fastestReadMs;
    const withinMs = Math.max(MIN_SLOW_READ_MS, waitedMs, usualMs);
    this.#readProbes.start(peer.storeId, async () => {
      const flags = { staleRead, replicaRead: !staleRead };
      // A read that has had this long needs no probe to confirm it.
      const isProven = waitedMs >= PROBE_MS && waitedMs >= usualMs;
      const reply = isProven
        ? undefined
        : await this.#probes.ask(route.region, peer, withinMs, flags);
      if (reply === undefined && health.replies === replies)
        health.avoided = { sinceMs: nowMs, withinMs };
    });
  }

  noteRead(storeId: number, tookMs: number): void {
    const health = this.#of(storeId);
    health.fastestReadMs = Math.min(health.fastestReadMs ?? tookMs, tookMs);
    this.noteReply(storeId);
  }

  /** Whether a replica read may go to `peer`. If not, this probes its store once a second. */
  servesReads({ region }: Route, peer: Peer, staleRead: boolean): boolean {
    const health = this.#of(peer.storeId);
    const { avoided } = health;
    if (avoided === undefined) return true;
    const nowMs = this.#nowMs();
    if (nowMs - health.readsProbedMs < PROBE_MS) return false;
    health.readsProbedMs = nowMs;
    const withinMs = nowMs - avoided.sinceMs < SLOW_FOR_MS ? avoided.withinMs : REPLICA_READ_MS;
    this.#readProbes.start(peer.storeId, async () => {
      const flags = { staleRead, replicaRead: !staleRead };
      if ((await this.#probes.ask(region, peer, withinMs, flags)) === undefined) {
        this.#routing.stores.refresh(peer.storeId);
        return;
      }
      this.noteReply(peer.storeId);
      health.avoided = undefined;
    });
    return false;
  }

  /** Goes on until the peer answers, or another one leads. */
  async #probeRoute(backoff: Backoff, route: Route): Promise<void> {
    const { ports, regions, stores } = this.#routing;
    const { storeId } = route.peer;
    const health = this.#of(storeId);
    while (!backoff.hasEnded) {
      const [{ replies }, nextMs] = [health, this.#nowMs() + PROBE_MS];
      const reply = await this.#probes.ask(route.region, route.peer);
      if (reply !== undefined) return this.#onProbeReply(route, reply);
      // The store may have a new address.
      stores.refresh(storeId);
      // A store that the other peers still follow may only be overloaded.
      const leader = (await this.#probes.leaderOf(route)) ?? route.peer;
      if (leader.storeId !== storeId) {
        if (health.replies === replies) {
          health.isDown = true;
          this.noteLoss(route);
          this.#turnFrom(storeId);
        }
        return regions.turnTo(route, leader);
      }
      if (this.#nowMs() < nextMs) await ports.clock.sleep(nextMs - this.#nowMs(), undefined);
    }
  }

  #onProbeReply(route: Route, { leader, regionError: error }: ProbeReply): void {
    const { regions, stores } = this.#routing;
    const { storeId } = route.peer;
    this.noteReply(storeId);
    if (error?.notLeader !== undefined) regions.turnTo(route, leader);
    else if ((error?.regionNotFound ?? error?.epochNotMatch) !== undefined) regions.forget(route);
    else if (error?.storeNotMatch !== undefined) stores.forgetAddress(storeId);
    else this.#of(storeId).confirmedMs = this.#nowMs();
  }

  /** Calls that fail together turn the routes once. */
  #turnFrom(storeId: number): void {
    const health = this.#of(storeId);
    if (this.#nowMs() - health.turnedMs < PROBE_MS) return;
    health.turnedMs = this.#nowMs();
    this.#routing.regions.turnFrom(storeId);
  }

  #isBusy(storeId: number): boolean {
    return this.#of(storeId).callsInFlight >= BUSY_CALLS;
  }

  #of(storeId: number): Health {
    let health = this.#records.get(storeId);
    if (health === undefined) this.#records.set(storeId, (health = new Health()));
    return health;
  }

  #nowMs(): number {
    return this.#routing.ports.clock.nowMs();
  }
}
