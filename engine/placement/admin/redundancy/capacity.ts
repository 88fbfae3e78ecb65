/** Decides whether some stores can hold the replicas that the placement rules ask for. */
import { itemsAt } from "../../policy/range-index.ts";
import { labelValue, matchesConstraints, type Rule, type RuleSet } from "../../policy/rules.ts";
import { type Nodes, nodesOf } from "../../schedule/cluster/nodes.ts";
import type { Region, Store } from "../../../protocol/gen/metapb.ts";
import { StoredBytes, type UncompressedBytes } from "../../../base/sizes.ts";

export interface Move {
  readonly region: Region;
  readonly from: Store;
  readonly bytes: StoredBytes;
}

export interface Shortage {
  /** The rules, and what they have too few of. */
  readonly subject: string;
  readonly missing: number;
  readonly text: string;
}

/** Returns a store's failure domain, such as its node or zone. Two replicas must not share one. */
export type Domain = (store: Store) => unknown;

const nodeOf =
  (nodes: Nodes): Domain =>
  ({ id }) =>
    nodes.get(id)?.node ?? id;

export function isolationOf({ locationLabels, isolationLevel }: Rule): Domain {
  const names = locationLabels.slice(0, locationLabels.indexOf(isolationLevel) + 1);
  return ({ id, labels }) =>
    names.length === 0
      ? id
      : JSON.stringify(names.map((name) => labelValue(labels, name).toLowerCase()));
}

const matches = (store: Store, rule: Rule): boolean =>
  matchesConstraints(store.labels, rule.constraints);

/** Whether `store` matches `rule`, and is isolated from the `holders` of its other replicas. */
function admits(rule: Rule, store: Store, holders: readonly Store[], node: Domain): boolean {
  if (!matches(store, rule)) return false;
  const location = isolationOf(rule);
  return holders
    .filter((holder) => matches(holder, rule))
    .every((holder) => node(holder) !== node(store) && location(holder) !== location(store));
}

/** How many replicas of `rules` can each have a domain of their own: a maximum matching. */
function placeable(rules: readonly Rule[], stores: readonly Store[], domainOf: Domain): number {
  const holders = new Map<unknown, readonly unknown[]>();
  // Gives a replica a free domain, or one whose replica can move to another of its own choices.
  const place = (choices: readonly unknown[], seen: Set<unknown>): boolean =>
    choices.some((domain) => {
      if (seen.has(domain)) return false;
      seen.add(domain);
      if (holders.has(domain) && !place(holders.get(domain)!, seen)) return false;
      holders.set(domain, choices);
      return true;
    });
  for (const rule of rules) {
    const choices = stores.filter((store) => matches(store, rule)).map(domainOf);
    for (let i = 0; i < rule.count; i++) place(choices, new Set());
  }
  return holders.size;
}

/** Why `stores` are too few for the rules of one key range. */
export function storeShortages(rules: readonly Rule[], stores: readonly Store[]): Shortage[] {
  const voting = rules.filter(({ role }) => role !== "learner");
  const demands: readonly (readonly [readonly Rule[], Domain, string])[] = [
    [rules, ({ id }) => id, "stores"],
    [voting, nodeOf(nodesOf(stores)), "nodes"],
    ...rules
      .filter(({ isolationLevel }) => isolationLevel !== "")
      .map((rule) => [[rule], isolationOf(rule), `values of ${rule.isolationLevel}`] as const),
  ];
  return demands.flatMap(([some, domainOf, what]) => {
    const wanted = some.reduce((sum, { count }) => sum + count, 0);
    const found = placeable(some, stores, domainOf);
    if (found === wanted) return [];
    const names = some.map(({ group, id }) => `${group}/${id}`).join(" with ");
    const text = `rule ${names} needs ${wanted} matching ${what}, and would have ${found}`;
    return [{ subject: `${names} ${what}`, missing: wanted - found, text }];
  });
}

/**
 * The disk space of a replica: its share of what its store uses for `all` replicas. That includes
 * the Raft log, which does not move, so the result is at most the size without compression.
 */
export function storedSize(
  replica: UncompressedBytes,
  all: UncompressedBytes,
  used: StoredBytes | undefined,
): StoredBytes {
  const isCompressed = used !== undefined && used > 0 && used < all;
  return StoredBytes(isCompressed ? Math.floor(replica * (used / all)) : replica);
}

/**
 * Why `moves` cannot be made to `stores`, of which each has `room` for so many bytes. A replica is
 * assumed to go to the permitted store with the most room.
 */
export function moveProblems(
  moves: readonly Move[],
  { index }: RuleSet,
  stores: readonly Store[],
  room: ReadonlyMap<number, StoredBytes>,
): string[] {
  const shortages = new Set<string>();
  for (const rules of new Set(moves.map(({ region }) => itemsAt(index, region.startKey)))) {
    const [shortage] = storeShortages(rules, stores);
    if (shortage !== undefined) shortages.add(shortage.text);
  }
  if (shortages.size > 0) return [...shortages];
  const left = new Map<number, number>(room);
  const node = nodeOf(nodesOf(stores));
  const roomOf = ({ id }: Store): number => left.get(id) ?? 0;
  const holders = new Map<Region, Store[]>();
  const unplaced: Move[] = [];
  for (const move of moves.toSorted((a, b) => b.bytes - a.bytes)) {
    const { region, from, bytes } = move;
    const held =
      holders.get(region) ??
      stores.filter(({ id }) => region.peers.some(({ storeId }) => storeId === id));
    holders.set(region, held);
    const rules = itemsAt(index, region.startKey);
    const rulesOfReplica = rules.filter((rule) => matches(from, rule));
    const targets = stores
      .filter((store) => !held.includes(store))
      .filter((store) => rulesOfReplica.some((rule) => admits(rule, store, held, node)));
    // Without a target or an empty place, the rules are satisfied by the other replicas.
    if (targets.length === 0 || storeShortages(rules, held).length === 0) continue;
    const target = targets.reduce((best, store) => (roomOf(store) > roomOf(best) ? store : best));
    if (roomOf(target) < bytes) unplaced.push(move);
    else left.set(target.id, roomOf(target) - bytes);
    held.push(target);
  }
  if (unplaced.length === 0) return [];
  const mebibytes = Math.ceil(unplaced.reduce((sum, { bytes }) => sum + bytes, 0) / 2 ** 20);
  const replicas = `${unplaced.length} replica${unplaced.length === 1 ? "" : "s"}`;
  return [
    `the other stores lack space for ${replicas} of ${mebibytes} MiB, within low-space-ratio`,
  ];
}
