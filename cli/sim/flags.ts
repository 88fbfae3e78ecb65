/** Parsers for the flag values of `sim`. */
import { NO_LAST, type Seeds, type Shard } from "../../sim/frontends/campaign/plan.ts";
import { refuse, whole, wholeNumber } from "../common/numbers.ts";

/** Reads `1..500`, `7`, or `1000..` without an end. */
export function seeds(text: string): Seeds {
  const [from = "", to, ...rest] = text.split("..");
  const first = wholeNumber(from);
  const last = to === "" ? NO_LAST : wholeNumber(to ?? from);
  if (first === undefined || last === undefined || rest.length > 0 || last < first) {
    return refuse("a range like 1..500");
  }
  return { first, last };
}

export function shard(text: string): Shard {
  const [index, count, ...rest] = text.split("/").map(wholeNumber);
  if (index === undefined || count === undefined || rest.length > 0 || index >= count) {
    return refuse("like 0/16 for the first of sixteen, 15/16 for the last");
  }
  return { index, count };
}

/** Processes at a time. */
export const jobs: (text: string) => number = whole(1, 256);
