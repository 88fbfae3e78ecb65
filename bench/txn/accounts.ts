/** The accounts of the bank that all systems keep, and which of them a transfer moves between. */
import { Key } from "../../engine/base/bytes.ts";
import { encodeKey } from "../../engine/mvcc/keys.ts";
import { rangeStarts } from "../cluster/spread.ts";

/** What an account has at first. */
export const OPENING_BALANCE = 1_000_000;

/** Two accounts, the first with the smaller number. */
export type Pair = readonly [number, number];

/** Draws accounts, which lie in regions of equal size. */
export interface Draw {
  /** Any account. */
  one(): number;
  /** Two accounts of the same region. */
  within(): Pair;
  /** Two accounts of different regions. */
  across(): Pair;
  /** The first account of each region. */
  readonly starts: readonly number[];
}

/** The key of an account: as long as a key of TiDB's. */
export const accountKey = (account: number): string =>
  `account/${String(account).padStart(8, "0")}`;

export const accountBorders = ({ starts }: Draw): readonly Key[] =>
  starts.slice(1).map((account) => encodeKey(Key(accountKey(account))));

/** There are at least two regions, and at most as many as give each two accounts. */
export function drawOf(accounts: number, wantedRegions: number): Draw {
  const regions = Math.max(2, Math.min(wantedRegions, accounts >>> 1));
  const starts = [0, ...rangeStarts(accounts, regions)];
  const below = (end: number): number => Math.floor(Math.random() * end);
  const regionOf = (account: number): number => Math.floor((account * regions) / accounts);
  const inRegion = (region: number): number =>
    starts[region]! + below((starts[region + 1] ?? accounts) - starts[region]!);
  const ordered = (a: number, b: number): Pair => (a < b ? [a, b] : [b, a]);
  return {
    starts,
    one: () => below(accounts),
    within: () => {
      const a = below(accounts);
      let b = a;
      while (b === a) b = inRegion(regionOf(a));
      return ordered(a, b);
    },
    across: () => {
      const a = below(accounts);
      return ordered(a, inRegion((regionOf(a) + 1 + below(regions - 1)) % regions));
    },
  };
}
