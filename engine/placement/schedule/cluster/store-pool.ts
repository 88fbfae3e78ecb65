/**
 * The stores that match a rule. Choosing among them looks at a bounded number: a few that are sure
 * to include a best isolated one, and a sample of the others.
 */
import type { Peer } from "../../../protocol/gen/metapb.ts";
import { matchesConstraints, type Rule } from "../../policy/rules.ts";
import { sample } from "../choice.ts";
import { stays } from "./health.ts";
import { distance, locationOf } from "./location.ts";
import { shareNode, sharesNodeWith } from "./nodes.ts";
import type { ClusterView, StoreInfo, StorePool } from "./view.ts";

const SAMPLE_SIZE = 24;
/** Peers that a region may have besides those of the rule, without hiding a representative. */
const SPARE_PEERS = 3;

export function poolOf(view: ClusterView, rule: Rule): StorePool {
  const shape =
    rule === view.defaultRule
      ? String(rule.count)
      : JSON.stringify([rule.count, rule.locationLabels, rule.constraints]);
  const known = view.pools.get(shape);
  if (known !== undefined) return known;
  const stores = [...view.stores.values()].filter(({ meta }) =>
    matchesConstraints(meta.labels, rule.constraints),
  );
  const locations = new Map(
    stores.map(({ id, meta }) => [id, locationOf(meta, rule.locationLabels)]),
  );
  const up = stores.filter(({ health }) => health === "up");
  const zones = new Map<number, number>();
  const numbers = new Map<string, number>();
  for (const { id, health } of stores) {
    const name = locations.get(id)![0]!;
    if (name === "" || !stays(health)) continue;
    numbers.getOrInsert(name, numbers.size);
    zones.set(id, numbers.get(name)!);
  }
  const pool = {
    locations,
    zones,
    nodes: view.nodes,
    up,
    representatives: represent(up, locations, 0, rule.count + SPARE_PEERS),
  };
  view.pools.set(shape, pool);
  return pool;
}

/** If a level has more values than a region has peers, one of them is free: no need to descend. */
function represent(
  stores: readonly StoreInfo[],
  locations: StorePool["locations"],
  level: number,
  enough: number,
): readonly StoreInfo[] {
  if (stores.length <= enough) return stores;
  const groups = new Map<string, StoreInfo[]>();
  for (const store of stores) {
    const value = locations.get(store.id)?.[level];
    if (value === undefined) return stores.slice(0, enough);
    const group = groups.get(value);
    if (group === undefined) groups.set(value, [store]);
    else group.push(store);
    if (groups.size > enough) return [...groups.values()].map(([first]) => first!);
  }
  return [...groups.values()].flatMap((group) => represent(group, locations, level + 1, enough));
}

/** All of a small pool. `salt` varies the sample of a large one. */
export function candidatesOf(
  { up, representatives }: StorePool,
  salt: number,
): readonly StoreInfo[] {
  return up.length <= SAMPLE_SIZE ? up : [...sample(up, SAMPLE_SIZE, salt), ...representatives];
}

type Placed = Pick<Peer, "storeId">;

/** The sum of the distances from `store` to those of `others` that are in the pool. */
export function isolationOf(
  { locations }: StorePool,
  store: number,
  others: readonly Placed[],
): number {
  const here = locations.get(store) ?? [];
  let sum = 0;
  for (const { storeId } of others) sum += distance(here, locations.get(storeId) ?? here);
  return sum;
}

/** The distance by the labels of `rules`, in their pools or not. It is -1 within a node. */
export function storeDistance(
  { stores, nodes }: ClusterView,
  rules: readonly Rule[],
  a: number,
  b: number,
): number {
  if (shareNode(nodes, a, b)) return -1;
  const labels = [...new Set(rules.flatMap(({ locationLabels }) => locationLabels))];
  const [from, to] = [a, b].map((id) => stores.get(id)?.meta);
  return from && to
    ? distance(locationOf(from, labels), locationOf(to, labels))
    : Number.MAX_SAFE_INTEGER;
}

/** Whether `store` differs from all `others` at the rule's isolation level or above it. */
export function meetsIsolationLevel(
  { locations }: StorePool,
  rule: Rule,
  store: number,
  others: readonly Placed[],
): boolean {
  const level = rule.locationLabels.indexOf(rule.isolationLevel);
  if (level < 0) return true;
  const here = locations.get(store) ?? [];
  return others.every(({ storeId }) =>
    here.some((value, i) => i <= level && value !== locations.get(storeId)?.[i]),
  );
}

/** Whether a peer can move between two stores without bringing the rule's peers closer. */
export const keepsIsolation = (
  pool: StorePool,
  rule: Rule,
  from: number,
  to: number,
  others: readonly Placed[],
): boolean =>
  pool.locations.has(to) &&
  !sharesNodeWith(pool.nodes, to, others) &&
  isolationOf(pool, to, others) >= isolationOf(pool, from, others) &&
  meetsIsolationLevel(pool, rule, to, others);
