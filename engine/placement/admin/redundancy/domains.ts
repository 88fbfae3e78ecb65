/**
 * The failure domains of a cluster: its nodes, and the hosts, racks or zones that labels name.
 * A store that lacks a label may be in any domain that agrees with the labels that it has.
 */
import { type Store, type StoreLabel, StoreState } from "../../../protocol/gen/metapb.ts";
import { labelValue, type Rule } from "../../policy/rules.ts";
import { hostOf } from "../../schedule/cluster/location.ts";
import { nodesOf } from "../../schedule/cluster/nodes.ts";

/** The values of a level's label and of those above it, outermost first. Empty where unknown. */
export type Place = readonly string[];

export interface Level {
  /** `node`, or a label such as `zone`. */
  readonly name: string;
  /** The labels of a `Place`. */
  readonly path: readonly string[];
  /** By store. */
  readonly places: ReadonlyMap<number, Place>;
  /** By store, the same as a number, if all of the place is known. */
  readonly numbers: ReadonlyMap<number, number>;
}

export interface MemberPlace {
  /** As in `10.0.1.4:2379`. A member is where the stores of its host are, if they agree. */
  readonly address?: string | undefined;
  /** They win over those of such stores. */
  readonly labels?: readonly StoreLabel[] | undefined;
}

export type LocatingRule = Pick<Rule, "locationLabels">;

export const NODE = "node";

export const presentStores = (stores: readonly Store[]): readonly Store[] =>
  stores.filter(({ state }) => state !== StoreState.Tombstone);

/**
 * The nodes, and then the location labels that a store has, innermost first. Zones and hosts fail
 * whether or not a rule keeps replicas apart by them, so they count without being location labels.
 */
export function levelsOf(stores: readonly Store[], rules: readonly LocatingRule[]): Level[] {
  const present = presentStores(stores);
  const used = new Set(
    present.flatMap(({ labels }) =>
      labels.flatMap(({ key, value }) => (value ? key.toLowerCase() : [])),
    ),
  );
  const isUsed = (name: string): boolean => used.has(name);
  const nodes = nodesOf(stores);
  const nodeOf = (id: number): string => {
    const ids = [...(nodes.get(id)?.node.values() ?? [])];
    return ids.length > 1 ? `the node of stores ${ids.join(", ")}` : `store ${ids[0] ?? id}`;
  };
  const paths = new Map<string, readonly string[]>();
  for (const { locationLabels: labels } of rules) {
    const names = labels
      .map((name) => name.toLowerCase())
      .filter((name) => name === "host" || isUsed(name));
    for (const [i, name] of names.entries()) paths.getOrInsert(name, names.slice(0, i + 1));
  }
  const hosts = new Set(present.map(({ address }) => hostOf(address))).size;
  const sharesHosts = hosts > 1 && hosts < new Set(present.map(({ id }) => nodeOf(id))).size;
  if (isUsed("zone")) paths.getOrInsert("zone", ["zone"]);
  if (isUsed("host") || sharesHosts)
    paths.getOrInsert("host", [...(paths.get("zone") ?? []), "host"]);
  const levelOf = (name: string, path: readonly string[], placeOf: (store: Store) => Place) => {
    const places = new Map(present.map((store) => [store.id, placeOf(store)]));
    const firsts = new Map<string, number>();
    const known = [...places].filter(([, place]) => !place.includes(""));
    const numbers = new Map(known.map(([id, one]) => [id, firsts.getOrInsert(one.join("\n"), id)]));
    return { name, path, places, numbers };
  };
  const usesAddresses = !isUsed("host");
  return [
    levelOf(NODE, [], ({ id }) => [nodeOf(id)]),
    ...[...paths]
      .sort(([, a], [, b]) => b.length - a.length)
      .map(([name, path]) =>
        // Kubernetes' operators call a machine `node`.
        levelOf(name === NODE ? "node label" : name, path, ({ labels, address }) =>
          path.map((key) => valueOf(labels, key, usesAddresses ? address : undefined)),
        ),
      ),
  ];
}

/** Undefined unless all of it is known. */
export function memberPlace(
  { path, places }: Level,
  stores: readonly Store[],
  { address, labels = [] }: MemberPlace,
): Place | undefined {
  const present = presentStores(stores);
  const neighbours = present.filter(
    (store) => address !== undefined && hostOf(store.address) === hostOf(address),
  );
  const usesAddresses = !isLabelled(present, "host");
  const place = path.map((key, i) => {
    const own = valueOf(labels, key, usesAddresses ? address : undefined);
    const theirs = new Set(neighbours.map(({ id }) => places.get(id)![i]!));
    return own || (theirs.size === 1 ? [...theirs][0]! : "");
  });
  return place.length === 0 || place.includes("") ? undefined : place;
}

/** Each domain that some of `voters` may share, with all of them that may be in it. */
export function domainsOf<Voter extends { readonly place: Place }>(
  voters: readonly Voter[],
  above: Place = [],
): readonly { readonly place: Place; readonly voters: readonly Voter[] }[] {
  const depth = above.length;
  if (depth >= (voters[0]?.place.length ?? 0)) return [{ place: above, voters }];
  const values = new Set(voters.map(({ place }) => place[depth]!));
  if (values.size > 1) values.delete("");
  return [...values].flatMap((value) =>
    domainsOf(
      voters.filter(({ place }) => place[depth] === value || place[depth] === ""),
      [...above, value],
    ),
  );
}

export const isLabelled = (stores: readonly Store[], key: string): boolean =>
  stores.some(({ labels }) => labelValue(labels, key) !== "");

/** Values are compared without case, as in placement. `address` stands in for a `host` label. */
function valueOf(labels: readonly StoreLabel[], key: string, address: string | undefined): string {
  const value = key === "host" && address !== undefined ? hostOf(address) : labelValue(labels, key);
  return value.toLowerCase();
}
