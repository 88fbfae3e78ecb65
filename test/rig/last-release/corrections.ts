/** The results of releases that later builds have corrected. Any other difference is a failure. */
import type { Release } from "../../../bench/released.ts";
import type { Difference } from "./transcript.ts";

export interface Correction {
  /** Those that have the wrong result. */
  readonly releases: readonly Release[];
  readonly text: string;
  readonly matches: (difference: Difference) => boolean;
}

const SYMBOL = /(?:, )?Symbol\(unknown fields\): UnknownFields (?:\[UnknownFields\] )?\{\}/g;
const withoutSymbols = (step: Difference["older"]): string =>
  JSON.stringify(step).replaceAll(SYMBOL, "").replaceAll("{  }", "{}");

const CORRECTIONS: readonly Correction[] = [
  {
    releases: ["0.15.0"],
    text: "a migrated object with unknown fields has their symbol",
    matches: ({ older, newer }) =>
      newer.call.startsWith("get with ") && withoutSymbols(older) === withoutSymbols(newer),
  },
  {
    releases: ["0.15.0"],
    text: "a put erases no field that a migration returns",
    matches: ({ newer }) =>
      newer.call === "update a value that no schema has checked" &&
      // A record of Zod rejects the symbol first.
      /the migration returns it|A read has left out fields/.test(JSON.stringify(newer.result)),
  },
];

/** `version` is that of the older build. */
export const correctionOf = (
  version: string,
  difference: Difference,
  corrections: readonly Correction[] = CORRECTIONS,
): Correction | undefined =>
  corrections.find(
    ({ releases, matches }) =>
      releases.includes(version as Release) &&
      difference.older.call === difference.newer.call &&
      matches(difference),
  );
