/**
 * Whether a removal or a change of rules or labels turns a `yes` of `survival.ts` into a `no`.
 * Balancing may make any move that keeps the isolation of a rule's replicas. So the forecast is the
 * worst of the best isolated placements, wherever the replicas are today.
 */
import { EMPTY_KEY, type Key } from "../../../base/bytes.ts";
import { PeerRole, type Store, StoreState } from "../../../protocol/gen/metapb.ts";
import { compareText, itemsAt } from "../../policy/range-index.ts";
import { labelValue, matchesConstraints, type Rule } from "../../policy/rules.ts";
import { minBy } from "../../schedule/choice.ts";
import { isolation, locationOf } from "../../schedule/cluster/location.ts";
import { nodesOf, shareNode } from "../../schedule/cluster/nodes.ts";
import { isolationOf } from "./capacity.ts";
import { type Level, levelsOf, NODE, type Place } from "./domains.ts";
import { isAtRisk, survivalOf, type VotingRegion } from "./survival.ts";
import type { Change, Evidence, KnownRegion, Layout } from "./types.ts";

/** The largest domains are tried as the one that ties favour. */
const TRIED_DOMAINS = 8;

/** One line for each level whose answer changes. */
export function survivalLosses(change: Change, layout: Layout, evidence: Evidence): string[] {
  if (change.type !== "remove_stores" && change.type !== "set_rules") return [];
  const [rules, labelled, removed] =
    change.type === "set_rules"
      ? [change.rules, change.stores, []]
      : [layout.rules, layout.stores, change.stores];
  const failed = layout.stores.flatMap(({ id }) =>
    evidence.stores.get(id)?.isServing === false ? id : [],
  );
  const isUsable = ({ id, state }: Store): boolean =>
    state === StoreState.Up && !failed.includes(id);
  const had = layout.stores.filter(isUsable);
  const has = labelled.filter((store) => isUsable(store) && !removed.includes(store.id));
  // A level stays at stake even if no rule names its label any more.
  const locating = [...rules.rules, ...layout.rules.rules];
  // A label that is added only tells where its store has been all along.
  const known = keepsPlaces(layout.stores, labelled, locating) ? labelled : layout.stores;
  const leaving = [...removed, ...rematched(layout.stores, labelled, locating)];
  const [earlier, named] = [levelsOf(known, locating), levelsOf(layout.stores, layout.rules.rules)];
  const subranges = subrangesOf(layout.regions, locating);
  return levelsOf(labelled, locating).flatMap((level) => {
    const old = earlier.find(({ name }) => name === level.name);
    if (old === undefined || !named.some(({ name }) => name === level.name)) return [];
    const isSafe = ({ region }: KnownRegion): boolean =>
      !isAtRisk(old, { peers: region.peers, failed });
    const isYes = layout.regions.every(isSafe);
    const [forecastBefore, forecastAfter] = [forecaster(old, had), forecaster(level, has)];
    const lost = new Map<KnownRegion, VotingRegion>();
    for (const [start, one] of subranges) {
      if (!isSafe(one)) continue;
      const { peers } = one.region;
      const voters = peers.filter(({ role }) => role !== PeerRole.Learner).length;
      const [before, after] = [itemsAt(layout.rules.index, start), itemsAt(rules.index, start)];
      const worst = forecastAfter(after, voters);
      if (worst === undefined) continue;
      // A region that only chance has spread counts while the whole cluster survives.
      const mustMove =
        demandOf(before) !== demandOf(after) ||
        known !== labelled ||
        peers.some(({ storeId }) => leaving.includes(storeId));
      if (forecastBefore(before, voters) === undefined || (isYes && mustMove)) lost.set(one, worst);
    }
    if (lost.size === 0) return [];
    const { levels } = survivalOf(
      { stores: labelled, rules: locating, members: [] },
      lost.values(),
    );
    const [cause] = levels.find((one) => one.level === level.name)!.causes;
    return [`the loss of one ${level.name} could then stop the cluster (${cause})`];
  });
}

type Stores = readonly Store[];

function keepsPlaces(before: Stores, after: Stores, rules: readonly Rule[]): boolean {
  const keys = levelsOf(before, rules).flatMap(({ path }) => path);
  const labelsById = new Map(after.map(({ id, labels }) => [id, labels]));
  return before.every(({ id, labels }) =>
    keys.every((key) =>
      ["", labelValue(labelsById.get(id) ?? [], key)].includes(labelValue(labels, key)),
    ),
  );
}

/** The stores that match other rules with their new labels. */
function rematched(before: Stores, after: Stores, rules: readonly Rule[]): readonly number[] {
  const labelsById = new Map(before.map(({ id, labels }) => [id, labels]));
  return after.flatMap(({ id, labels }) => {
    const old = labelsById.get(id) ?? labels;
    const differs = ({ constraints }: Rule): boolean =>
      matchesConstraints(old, constraints) !== matchesConstraints(labels, constraints);
    return old !== labels && rules.some(differs) ? id : [];
  });
}

/** Each region with its start, and again with each border of a rule that will split it. */
function subrangesOf(
  regions: readonly KnownRegion[],
  rules: readonly Rule[],
): readonly (readonly [Key, KnownRegion])[] {
  const borders = [...new Set(rules.flatMap(({ startKey, endKey }) => [startKey, endKey]))];
  borders.sort(compareText);
  let next = 0;
  return regions.flatMap((one) => {
    const { startKey, endKey } = one.region;
    const starts = [startKey];
    const isBeforeEnd = (key: Key): boolean => endKey === EMPTY_KEY || key < endKey;
    for (; next < borders.length && isBeforeEnd(borders[next]!); next++)
      if (borders[next]! > startKey) starts.push(borders[next]!);
    return starts.map((start) => [start, one] as const);
  });
}

const demandOf = (rules: readonly Rule[]): string =>
  JSON.stringify(
    rules
      .filter(({ role }) => role !== "learner")
      .map((rule) => [rule.count, rule.constraints, rule.locationLabels, rule.isolationLevel]),
  );

/** Returns a placement that does not survive at `level`, if PD may choose one. */
function forecaster(
  level: Level,
  stores: readonly Store[],
): (rules: readonly Rule[], voters: number) => VotingRegion | undefined {
  const byPlace = Map.groupBy(stores, ({ id }) => level.places.get(id)!.join("\n"));
  const domains = [...byPlace.values()]
    .sort((a, b) => b.length - a.length)
    .slice(0, level.name === NODE ? 1 : TRIED_DOMAINS)
    .map(([store]) => level.places.get(store!.id)!);
  const mayBeIn = (domain: Place, { id }: Store): boolean =>
    level.places
      .get(id)!
      .every((value, i) => [value, domain[i]].includes("") || value === domain[i]);
  const found = new Map<string, VotingRegion | undefined>();
  return (rules, voters) =>
    found.getOrInsertComputed(`${voters} ${demandOf(rules)}`, () =>
      domains
        .values()
        .map((domain) => place(rules, stores, voters, (store) => mayBeIn(domain, store)))
        .map((chosen) => ({
          peers: chosen.map(({ id }) => ({ storeId: id, role: PeerRole.Voter })),
        }))
        .find((region) => isAtRisk(level, region)),
    );
}

/**
 * The voters as the rule checker chooses them. A region keeps its `present` number of voters even
 * against an isolation level, because none is removed before it is replaced.
 */
function place(
  rules: readonly Rule[],
  stores: readonly Store[],
  present: number,
  isFavoured: (store: Store) => boolean,
): readonly Store[] {
  const nodes = nodesOf(stores);
  const pools = rules
    .filter(({ role }) => role !== "learner")
    .map((rule) => ({
      rule,
      pool: stores.filter(({ labels }) => matchesConstraints(labels, rule.constraints)),
    }))
    .sort((a, b) => a.pool.length - b.pool.length);
  const chosen: Store[] = [];
  for (const { rule, pool } of pools) {
    const [first, domainOf] = [chosen.length, isolationOf(rule)];
    for (let i = 0; i < rule.count; i++) {
      const own = chosen.slice(first);
      const locations = own.map((store) => locationOf(store, rule.locationLabels));
      const free = pool.filter(
        (store) =>
          !chosen.some(({ id }) => id === store.id || shareNode(nodes, id, store.id)) &&
          (chosen.length < present || own.every((other) => domainOf(other) !== domainOf(store))),
      );
      const best = minBy(
        free,
        (store) =>
          -2 * isolation(locationOf(store, rule.locationLabels), locations) -
          Number(isFavoured(store)),
      );
      if (best !== undefined) chosen.push(best);
    }
  }
  return chosen;
}
