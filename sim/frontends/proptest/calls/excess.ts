/**
 * Decides whether a source that has had many faults gets more. A job that starts again after each
 * fault can look like a long loop, so it needs gaps without faults, of any length
 * (docs/design/testing-programs.md#long-runs).
 */
import { baseOf, type Decisions } from "../../../base/decisions/decisions.ts";
import { pick, quickRandom } from "../../../base/random.ts";
import type { Target } from "./choices.ts";

export type AllowsExcess = (target: Target) => boolean;

/** A gap covers the positions from n to n√2, and the next begins at 4n. */
const FIRST_GAPS = [1, Math.SQRT2, 2, 2 * Math.SQRT2];
const GROWTH = 4;

/** Each position is in a gap for one of `FIRST_GAPS`. The other runs make up for it. */
export const EXCESS_FACTOR: number = FIRST_GAPS.length / (FIRST_GAPS.length - 1);

/** All sources and kinds of fault in a run have the same gaps. */
export function drawingExcess(decisions: Decisions, hasTime: () => boolean): AllowsExcess {
  let gap = pick(quickRandom().reseed(baseOf(decisions, "fault/gaps"), 0), FIRST_GAPS);
  return ({ position, isRepetitive }) => {
    while (position >= gap * Math.SQRT2) gap *= GROWTH;
    return position < gap && !isRepetitive && hasTime();
  };
}
