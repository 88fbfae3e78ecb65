/**
 * The distance between stores, by their location labels such as "zone" and "host".
 * Counted as PD does: two stores in different zones are a hundred times further apart than two on
 * different hosts of one zone.
 */
import type { Store } from "../../../protocol/gen/metapb.ts";
import { labelValue } from "../../policy/rules.ts";

/** A store's value of each location label, outermost first; empty if it has none. */
export type Location = readonly string[];

const STEP = 100;

export const hostOf = (address: string): string => address.slice(0, address.lastIndexOf(":"));

/**
 * The values of the labels `names`, without case, and then the host: the `host` label, or else the
 * host of the store's address. Stores on one host are thus kept apart without any labels.
 */
export function locationOf({ labels, address }: Store, names: readonly string[]): Location {
  const host = labelValue(labels, "host") || hostOf(address);
  return [...names.map((name) => labelValue(labels, name)), host].map((value) =>
    value.toLowerCase(),
  );
}

/** 0 if no label differs. A label that one of the two lacks is ignored. */
export function distance(a: Location, b: Location): number {
  let apart = 0;
  for (let i = a.length - 1, unit = 1; i >= 0; i--, unit *= STEP) {
    if (a[i] !== "" && b[i] !== "" && a[i] !== b[i]) apart = unit;
  }
  return apart;
}

/** How far `one` is from all `others` together. */
export const isolation = (one: Location, others: readonly Location[]): number =>
  others.reduce((sum, other) => sum + distance(one, other), 0);
