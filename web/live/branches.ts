/** The list of earlier branches. */
import { playUntil, writePlay } from "../../sim/frontends/live/play.ts";
import type { Kept } from "./live.ts";

/** Beyond this number, the branch that was left longest ago is dropped. */
const MOST_KEPT = 1000;

/**
 * The list after a change from the branch `left` to `begun`. A branch is not listed if it is only
 * the beginning of one of these two, because it can be reached there.
 */
export function branchesAfter(list: readonly Kept[], left: Kept, begun: Kept): readonly Kept[] {
  return [left, ...list.filter((one) => !includes(left, one))]
    .filter((one) => !includes(begun, one))
    .slice(0, MOST_KEPT);
}

const includes = (whole: Kept, part: Kept): boolean =>
  part.untilUs <= whole.untilUs &&
  writePlay(playUntil(whole.play, part.untilUs)) === writePlay(part.play);
