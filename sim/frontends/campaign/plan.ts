/**
 * What a campaign is to run. A directory belongs to one plan and one build: only then can all that
 * lies in it be counted together.
 */
import type { RunName } from "../batch/summary.ts";

/** One of several that divide the seeds between them. */
export interface Shard {
  /** Counted from 0. */
  readonly index: number;
  readonly count: number;
}

/** A range of them. */
export interface Seeds {
  readonly first: number;
  /** The last seed; the greatest there can be where only time ends the campaign. */
  readonly last: number;
}

export interface Plan extends Seeds {
  readonly scenarios: readonly string[];
  readonly shard: Shard;
  readonly byReference: boolean;
}

/** What a run of this plan is called on the command line. */
export const runNameIn = (
  { byReference }: Plan,
  { scenario, seed }: { readonly scenario: string; readonly seed: number },
): RunName => ({ scenario, seed: String(seed), byReference });

/** The last seed of a campaign that only time ends. */
export const NO_LAST: number = Number.MAX_SAFE_INTEGER;

/**
 * Where a campaign begins that is not told: each build has a hundred thousand seeds of its own, so
 * that campaigns of the next one do not run the same again.
 */
export const firstSeedOf = (build: string): number =>
  Number.parseInt(build.slice(0, 4), 16) * 100_000 + 1;

/** The seed at this place of the shard, counted from 0; undefined behind the last. */
export function seedAt({ first, last, shard }: Plan, place: number): number | undefined {
  const seed = first + shard.index + place * shard.count;
  return seed <= last ? seed : undefined;
}

export const shardText = ({ index, count }: Shard): string => `${index}/${count}`;

export const seedsText = ({ first, last }: Plan): string =>
  last === NO_LAST ? `${first}..` : `${first}..${last}`;

export function differenceOf(a: Plan, b: Plan): string | undefined {
  const pairs: readonly (readonly [string, string, string])[] = [
    ["scenarios", a.scenarios.join(" "), b.scenarios.join(" ")],
    ["seeds", seedsText(a), seedsText(b)],
    ["shard", shardText(a.shard), shardText(b.shard)],
    ["by-reference", String(a.byReference), String(b.byReference)],
  ];
  const pair = pairs.find(([, one, other]) => one !== other);
  return pair === undefined
    ? undefined
    : `${pair[0]} "${shorten(pair[1])}", not "${shorten(pair[2])}"`;
}

const shorten = (text: string): string => (text.length > 60 ? `${text.slice(0, 57)}...` : text);
