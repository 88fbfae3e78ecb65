/**
 * The replica checker: the one next step that brings a region closer to having `maxReplicas` voters
 * on stores that will stay, as well isolated as possible. A pure function of what the region's
 * leader just reported.
 *
 * A voter is always a learner first, is never removed while it leads, and is removed only where the
 * voters that remain have a live majority. A missing voter is added before a bad one is removed.
 * Where all voters have lost their data, a learner that has it comes before everything else.
 */
import type { Peer } from "../../../protocol/gen/metapb.ts";
import { isJoint, isLearner, isVoter } from "../../catalog/peer.ts";
import type { RegionInfo } from "../../catalog/registry.ts";
import { stays, isPending, isDown, type StoreHealth } from "../cluster/health.ts";
import { isolation, type Location } from "../cluster/location.ts";

export interface StoreView {
  readonly id: number;
  readonly health: StoreHealth;
  /** Of two equally isolated stores, the one with the lower score gets a peer or keeps it. */
  readonly score: number;
  readonly location: Location;
}

export type CheckerStep =
  | { readonly type: "add_learner"; readonly store: number }
  | { readonly type: "promote"; readonly peer: Peer }
  | { readonly type: "remove"; readonly peer: Peer }
  | { readonly type: "transfer_leader"; readonly peer: Peer };

/** What `info`'s leader should do next, or undefined if the region needs nothing or must wait. */
export function nextStep(
  info: RegionInfo,
  stores: readonly StoreView[],
  maxReplicas: number,
): CheckerStep | undefined {
  const { peers } = info.region;
  if (info.leader === undefined || peers.some(isJoint)) return undefined;
  const healths = new Map(stores.map((store) => [store.id, store.health]));
  const staying = (peer: Peer): boolean => stays(healths.get(peer.storeId));
  const voters = peers.filter(isVoter);
  const lasting = voters.filter(staying).length;
  const hasNoData = (peer: Peer): boolean => isPending(info, peer);
  const learnerWithData = voters.every(hasNoData)
    ? peers.find((peer) => isLearner(peer) && !hasNoData(peer) && !isDown(info, peer))
    : undefined;
  if (learnerWithData !== undefined) return { type: "promote", peer: learnerWithData };
  const learner = peers.find(isLearner);
  if (learner !== undefined) {
    const up = healths.get(learner.storeId) === "up";
    const isWanted = lasting < maxReplicas || isBetter(info, voters, stores, learner.storeId);
    if (!up || isDown(info, learner) || !isWanted) return { type: "remove", peer: learner };
    return hasNoData(learner) ? undefined : { type: "promote", peer: learner };
  }
  if (lasting < maxReplicas && voters.length <= maxReplicas) {
    const store = mostIsolated(stores, peers, voters.filter(staying));
    return store === undefined ? undefined : { type: "add_learner", store };
  }
  if (voters.length > maxReplicas) return shrink(info, voters, stores, staying);
  return spread(info, voters, stores);
}

/** Adds a better isolated replica. The one that it replaces is removed afterwards. */
function spread(
  info: RegionInfo,
  voters: readonly Peer[],
  stores: readonly StoreView[],
): CheckerStep | undefined {
  if (info.pendingPeers.length > 0 || info.downPeers.length > 0) return undefined;
  const store = mostIsolated(stores, voters, voters, (id) => isBetter(info, voters, stores, id));
  return store === undefined ? undefined : { type: "add_learner", store };
}

/**
 * Whether a replica on `store` would be further from the others than one of the followers is.
 * Each such replacement raises the total isolation, so they end.
 */
function isBetter(
  info: RegionInfo,
  voters: readonly Peer[],
  stores: readonly StoreView[],
  store: number,
): boolean {
  const apart = isolationIn(stores);
  return voters.some((voter) => {
    if (voter.id === info.leader?.id) return false;
    const others = voters.filter((other) => other !== voter);
    return apart(store, others) > apart(voter.storeId, others);
  });
}

/** How far a store is from those of some peers. */
function isolationIn(
  stores: readonly StoreView[],
): (store: number, peers: readonly Peer[]) => number {
  const locations = new Map(stores.map(({ id, location }) => [id, location]));
  const at = (store: number): Location => locations.get(store) ?? [];
  return (store, peers) =>
    isolation(
      at(store),
      peers.map((peer) => at(peer.storeId)),
    );
}

/** The healthy follower with the lowest score, if there is one. */
function transferTarget(
  info: RegionInfo,
  stores: readonly StoreView[],
  leadersOf: (store: number) => number,
): Peer | undefined {
  const up = new Set(stores.filter(({ health }) => health === "up").map(({ id }) => id));
  let best: Peer | undefined;
  for (const peer of info.region.peers) {
    if (!isVoter(peer) || peer.id === info.leader?.id || !up.has(peer.storeId)) continue;
    if (isPending(info, peer) || isDown(info, peer)) continue;
    if (best === undefined || leadersOf(peer.storeId) < leadersOf(best.storeId)) best = peer;
  }
  return best;
}

function shrink(
  info: RegionInfo,
  voters: readonly Peer[],
  stores: readonly StoreView[],
  staying: (peer: Peer) => boolean,
): CheckerStep | undefined {
  const load = new Map(stores.map((store) => [store.id, store.score]));
  const badness = (peer: Peer): number => {
    if (!staying(peer)) return 3;
    if (isDown(info, peer)) return 2;
    return isPending(info, peer) ? 1 : 0;
  };
  const apart = isolationIn(stores);
  const isolated = (peer: Peer): number =>
    apart(
      peer.storeId,
      voters.filter((other) => other !== peer && staying(other)),
    );
  const worst = voters.toSorted(
    (a, b) =>
      badness(b) - badness(a) ||
      isolated(a) - isolated(b) ||
      (load.get(b.storeId) ?? 0) - (load.get(a.storeId) ?? 0) ||
      a.id - b.id,
  );
  const leads = (peer: Peer): boolean => peer.id === info.leader?.id;
  const candidate = worst.find((peer) => !leads(peer));
  const leader = voters.find(leads);
  if (leader !== undefined && !staying(leader) && (candidate === undefined || staying(candidate))) {
    const target = transferTarget(info, stores, (store) => load.get(store) ?? 0);
    return target === undefined ? undefined : { type: "transfer_leader", peer: target };
  }
  // Of several voters that must leave, a live one may be needed until a silent one has left.
  const removable = worst.find(
    (peer) => (peer === candidate || (!leads(peer) && !staying(peer))) && keepsQuorum(info, peer),
  );
  return removable && { type: "remove", peer: removable };
}

/** Whether the voters have a live majority without `removed`. */
export function keepsQuorum(info: RegionInfo, removed: Peer): boolean {
  const remaining = info.region.peers.filter((peer) => isVoter(peer) && peer.id !== removed.id);
  const live = remaining.filter((peer) => !isDown(info, peer) && !isPending(info, peer)).length;
  return live * 2 > remaining.length;
}

/**
 * Of the stores that can take a peer beside `peers` the one furthest from `others`, then emptiest.
 */
function mostIsolated(
  stores: readonly StoreView[],
  peers: readonly Peer[],
  others: readonly Peer[],
  suits: (store: number) => boolean = () => true,
): number | undefined {
  const apart = isolationIn(stores);
  const fit = stores.filter(
    ({ id, health }) => health === "up" && !peers.some((peer) => peer.storeId === id) && suits(id),
  );
  const [best] = fit.toSorted(
    (a, b) => apart(b.id, others) - apart(a.id, others) || a.score - b.score,
  );
  return best?.id;
}
