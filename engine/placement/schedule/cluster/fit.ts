/**
 * Assigns a region's peers to its placement rules. The best fit fills the most voting places, then
 * the most places, then needs the fewest role changes, then is the healthiest and best isolated.
 */
import { assert } from "../../../base/assert.ts";
import type { Peer } from "../../../protocol/gen/metapb.ts";
import { isLearner } from "../../catalog/peer.ts";
import type { RegionInfo } from "../../catalog/registry.ts";
import type { Rule } from "../../policy/rules.ts";
import { isDown, isPending, stays } from "./health.ts";
import { sharesNodeWith, surplusOf } from "./nodes.ts";
import { isolationOf, meetsIsolationLevel, poolOf } from "./store-pool.ts";
import { type ClusterView, rulesAt, type StorePool } from "./view.ts";

export interface RuleFit {
  readonly rule: Rule;
  readonly pool: StorePool;
  readonly peers: readonly Peer[];
}

export interface RegionFit {
  readonly rules: readonly RuleFit[];
  /** Peers that no rule needs, and those on stores that are down or being removed. */
  readonly orphans: readonly Peer[];
}

/** Assignments that are compared for one region. The search then keeps the best so far. */
const MAX_ASSIGNMENTS = 512;

/** `leader` is the store to regard as the leader's. */
export function fitRegion(
  view: ClusterView,
  info: RegionInfo,
  leader: number | undefined = info.leader?.storeId,
): RegionFit {
  const { peers } = info.region;
  const slots = rulesAt(view, info.region.startKey).map((rule) => ({
    rule,
    pool: poolOf(view, rule),
    peers: [] as Peer[],
  }));
  assert(slots.length > 0, "every key has a placement rule");
  const [only] = slots;
  if (
    slots.length === 1 &&
    peers.length <= only!.rule.count &&
    peers.every((peer) => matches(view, info, only!, peer)) &&
    surplusOf(view.nodes, peers).length === 0
  ) {
    return { rules: [{ rule: only!.rule, pool: only!.pool, peers }], orphans: [] };
  }
  // The likeliest rule first, so that the first assignments are good ones.
  const choices = peers.map((peer) =>
    slots
      .filter((slot) => matches(view, info, slot, peer))
      .sort(
        (a, b) =>
          Number(hasWrongRole(a.rule, peer)) - Number(hasWrongRole(b.rule, peer)) ||
          a.pool.up.length - b.pool.up.length,
      ),
  );
  let best: { score: readonly number[]; rules: readonly RuleFit[]; unplaced: number } | undefined;
  let budget = MAX_ASSIGNMENTS;
  const search = (i: number, unplaced: number): void => {
    if (budget <= 0) return;
    const peer = peers[i];
    if (unplaced > (best?.unplaced ?? Infinity)) {
      budget -= 1 / peers.length;
    } else if (peer === undefined) {
      budget -= 1;
      const score = scoreOf(info, slots, leader);
      if (best !== undefined && !isHigher(score, best.score)) return;
      best = { score, unplaced, rules: slots.map((slot) => ({ ...slot, peers: [...slot.peers] })) };
    } else {
      for (const slot of choices[i]!) {
        if (slot.peers.length === slot.rule.count) continue;
        if (
          view.nodes.size > 0 &&
          sharesNodeWith(view.nodes, peer.storeId, rivalsOf(slots, slot.rule))
        )
          continue;
        slot.peers.push(peer);
        search(i + 1, unplaced);
        slot.peers.pop();
      }
      search(i + 1, unplaced + 1);
    }
  };
  search(0, 0);
  const rules = best?.rules ?? slots;
  return { rules, orphans: peers.filter((peer) => !rules.some((fit) => fit.peers.includes(peer))) };
}

function matches(
  view: ClusterView,
  info: RegionInfo,
  { rule, pool }: RuleFit,
  peer: Peer,
): boolean {
  const health = view.stores.get(peer.storeId)?.health;
  if (!stays(health) || !pool.locations.has(peer.storeId)) return false;
  // A learner that cannot be promoted must not hold a voter's place.
  return !isLearner(peer) || rule.role === "learner" || (health === "up" && !isDown(info, peer));
}

function scoreOf(
  info: RegionInfo,
  fits: readonly RuleFit[],
  leader: number | undefined,
): readonly number[] {
  let [voting, placed, spare, wrongRoles, unhealthy, isolation, leading] = [0, 0, 0, 0, 0, 0, 0];
  for (const { rule, pool, peers } of fits) {
    placed += peers.length;
    if (rule.role !== "learner") voting += peers.length;
    // An empty place is best left to the rule with the most stores to choose from.
    spare += (rule.count - peers.length) * (pool.up.length - rule.count);
    for (const peer of peers) {
      if (hasWrongRole(rule, peer)) wrongRoles += 1;
      if (isPending(info, peer) || isDown(info, peer)) unhealthy += 1;
      isolation += isolationOf(pool, peer.storeId, peers);
      if (peer.storeId === leader) leading = ["voter", "leader"].indexOf(rule.role) + 1;
    }
  }
  const isAllowed = Number(wrongRoles === 0 || !takesExcludedLearner(fits));
  return [isAllowed, voting, placed, spare, -wrongRoles, -unhealthy, isolation, leading];
}

/** Whether a rule lacks a learner that the store may hold. A voter in its place does not count. */
export const hasLearnerPlace = (fits: readonly RuleFit[], store: number): boolean =>
  fits.some(
    ({ rule, pool, peers }) =>
      rule.role === "learner" &&
      peers.filter(isLearner).length < rule.count &&
      pool.locations.has(store),
  );

/**
 * Whether a voting rule takes another rule's learner against its own isolation level. That learner
 * would be removed and added for ever.
 */
const takesExcludedLearner = (fits: readonly RuleFit[]): boolean =>
  fits.some(
    ({ rule, pool, peers }) =>
      rule.role !== "learner" &&
      peers.some((peer) => {
        if (!isLearner(peer) || !hasLearnerPlace(fits, peer.storeId)) return false;
        const others = peers.filter((other) => other !== peer);
        return !meetsIsolationLevel(pool, rule, peer.storeId, others);
      }),
  );

function isHigher(a: readonly number[], b: readonly number[]): boolean {
  const i = a.findIndex((value, at) => value !== b[at]);
  return i >= 0 && a[i]! > b[i]!;
}

export const hasWrongRole = (rule: Rule, peer: Peer): boolean =>
  isLearner(peer) !== (rule.role === "learner");

/** Whether each rule has its peers in their roles, and there is no other peer. */
export const isSatisfied = ({ rules, orphans }: RegionFit): boolean =>
  orphans.length === 0 &&
  rules.every(
    ({ rule, peers }) =>
      peers.length === rule.count && !peers.some((peer) => hasWrongRole(rule, peer)),
  );

/**
 * The same, but a single rule may have fewer peers than its count if every node has one. Regions
 * can then still be balanced between the stores of those nodes.
 */
export function isSatisfiedOnAllNodes(fit: RegionFit): boolean {
  if (isSatisfied(fit)) return true;
  const { rule, pool, peers } = fit.rules[0]!;
  if (pool.nodes.size === 0 || fit.rules.length > 1 || fit.orphans.length > 0) return false;
  const isTaken = (store: number): boolean =>
    peers.some(({ storeId }) => storeId === store) || sharesNodeWith(pool.nodes, store, peers);
  return !peers.some((peer) => hasWrongRole(rule, peer)) && pool.up.every(({ id }) => isTaken(id));
}

/** The peers whose nodes a peer of `rule` must avoid: for a voter, those of all voting rules. */
export const rivalsOf = (fits: readonly RuleFit[], rule: Rule): readonly Peer[] =>
  fits.flatMap((fit) =>
    fit.rule === rule || (rule.role !== "learner" && fit.rule.role !== "learner") ? fit.peers : [],
  );

export const ruleFitOn = ({ rules }: RegionFit, store: number): RuleFit | undefined =>
  rules.find(({ peers }) => peers.some(({ storeId }) => storeId === store));
