/** The results of releases that later builds have corrected. Any other difference is a failure. */
import type { Release } from "../../../bench/released.ts";
import type { Difference } from "./transcript.ts";

export interface Correction {
  /** Those that have the wrong result. */
  readonly releases: readonly Release[];
  readonly text: string;
  readonly matches: (difference: Difference) => boolean;
}

const CORRECTIONS: readonly Correction[] = [];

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
