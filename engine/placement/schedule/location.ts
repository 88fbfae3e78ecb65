/**
 * How far apart stores stand, by the labels that say where they are, as in "zone" and "host".
 * Counted as PD does: two stores in different zones are a hundred times further apart than two on
 * different hosts of one zone.
 */
import type { Store } from "../../protocol/gen/metapb.ts";

/** What a store says of each location label, outermost first; empty where it says nothing. */
export type Location = readonly string[];

const NOWHERE: Location = [];
const STEP = 100;

/** Case does not count, neither in names of labels nor in what they say. */
export function locationOf({ labels }: Store, names: readonly string[]): Location {
  if (names.length === 0) return NOWHERE;
  const said = new Map(labels.map(({ key, value }) => [key.toLowerCase(), value.toLowerCase()]));
  return names.map((name) => said.get(name.toLowerCase()) ?? "");
}

/** 0 where nothing tells them apart. A label that one of the two lacks tells nothing. */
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
