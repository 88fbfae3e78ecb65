/**
 * What the client believes of regions: ranges, members and leaders, by start key. It is wrong now
 * and then, and the stores say so.
 */
import { EMPTY_KEY, type Key } from "../../../engine/base/bytes.ts";
import * as tree from "../../../engine/base/tree.ts";
import type { Tree } from "../../../engine/base/tree.ts";
import { Context } from "../../../engine/protocol/gen/kvrpcpb.ts";
import type { Peer, Region } from "../../../engine/protocol/gen/metapb.ts";
import type { RegionRoute } from "../pd/placement.ts";

/** A region and the member that is asked. */
export interface Route {
  readonly region: Region;
  readonly peer: Peer;
  /** How many members have been asked in vain, one after another. */
  readonly misses: number;
}

export const contextOf = (region: Region, peer: Peer, clusterId: bigint): Context =>
  Context.make({ regionId: region.id, regionEpoch: region.regionEpoch, peer, clusterId });

/** True if `other` is an earlier state of `region`. */
export const isEarlier = (other: Region, { id, regionEpoch }: Region): boolean =>
  other.id === id &&
  ((other.regionEpoch?.version ?? 0) < (regionEpoch?.version ?? 0) ||
    (other.regionEpoch?.confVer ?? 0) < (regionEpoch?.confVer ?? 0));

export class RegionCache {
  #routes: Tree<Route> = tree.empty();

  /** Keys and bounds here are those of the placement driver. */
  get(key: Key): Route | undefined {
    const cursor = tree.seekBefore(this.#routes, `${key}\0` as Key);
    if (!cursor.valid) return undefined;
    const { region } = cursor.value;
    return region.endKey === EMPTY_KEY || key < region.endKey ? cursor.value : undefined;
  }

  /** Whether the region's calls now go to another peer than that of the route. */
  hasMoved({ region, peer }: Route): boolean {
    return this.get(region.startKey)?.peer.id !== peer.id;
  }

  endingAt(key: Key): Route | undefined {
    const cursor = tree.seekBefore(this.#routes, key);
    return cursor.valid && cursor.value.region.endKey === key ? cursor.value : undefined;
  }

  /**
   * Enters a region in place of all that it overlaps. Without a leader its first member is asked.
   */
  put({ region, leader }: RegionRoute): Route | undefined {
    const peer = leader ?? region.peers[0];
    if (peer === undefined) return undefined;
    this.#clear(region);
    const route = { region, peer, misses: 0 };
    this.#routes = tree.set(this.#routes, region.startKey, route);
    return route;
  }

  /** Takes a later membership of a cached range. The client may know the leader better than PD. */
  updatePeers({ region, leader }: RegionRoute): void {
    const known = tree.get(this.#routes, region.startKey);
    if (known === undefined || !isEarlier(known.region, region)) return;
    if (known.region.regionEpoch?.version !== region.regionEpoch?.version) return;
    const peer = region.peers.find(({ id }) => id === known.peer.id) ?? leader;
    if (peer === undefined) this.forget(known);
    else this.#routes = tree.set(this.#routes, region.startKey, { region, peer, misses: 0 });
  }

  /**
   * Another member is asked from now on: the one named, or the next in the list. After all of them
   * the region is forgotten: it may have others by now. Calls that fail at the same member count as
   * one failure.
   */
  turnTo(route: Route, leader: Peer | undefined): void {
    const { region } = route;
    const { peers, startKey } = region;
    const known = tree.get(this.#routes, startKey);
    if (known?.region.id !== region.id) return;
    if (leader === undefined && known.peer.id !== route.peer.id) return;
    const misses = leader === undefined ? known.misses + 1 : 0;
    const at = peers.findIndex(({ id }) => id === route.peer.id);
    const peer = leader ?? peers[(at + 1) % peers.length];
    if (peer === undefined || misses >= peers.length) this.forget(known);
    else this.#routes = tree.set(this.#routes, startKey, { region, peer, misses });
  }

  /** Every region that is routed to the store gets its next member, which knows the leader. */
  turnFrom(storeId: number): void {
    const run = tree.edit(this.#routes);
    for (const [startKey, route] of tree.entries(this.#routes)) {
      if (route.peer.storeId !== storeId) continue;
      const { peers } = route.region;
      const at = peers.findIndex(({ id }) => id === route.peer.id);
      run.set(startKey, { ...route, peer: peers[(at + 1) % peers.length]! });
    }
    this.#routes = run.done();
  }

  /** A route that was looked up after this one stays. */
  forget({ region }: Route): void {
    if (tree.get(this.#routes, region.startKey)?.region !== region) return;
    this.#routes = tree.remove(this.#routes, region.startKey);
  }

  forgetAll(): void {
    this.#routes = tree.empty();
  }

  #clear({ startKey, endKey }: Region): void {
    const run = tree.edit(this.#routes);
    const before = tree.seekBefore(this.#routes, startKey);
    // Nothing starts before the empty key, for which `seekBefore` means the last region.
    if (startKey !== EMPTY_KEY && before.valid) {
      const { region } = before.value;
      if (region.endKey === EMPTY_KEY || region.endKey > startKey) run.remove(before.key);
    }
    run.removeRange(startKey, endKey);
    this.#routes = run.done();
  }
}
