/** Parsers for the flag values of `sim`. */
import { Option } from "commander";
import { NO_LAST, type Seeds, type Shard } from "../../sim/frontends/campaign/plan.ts";
import { isStrategyName } from "../../sim/checkers/search/strategy.ts";
import { refuse, whole, wholeNumber } from "../../runtime/cli/numbers.ts";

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

/** Accepted for the commands of earlier releases; it has no effect. */
export const strategyOption = (): Option =>
  new Option(
    "--strategy <name>",
    "no effect: pct, hold and guided are aliases of random",
  ).argParser((name) => (isStrategyName(name) ? name : refuse("random, pct, hold or guided")));
