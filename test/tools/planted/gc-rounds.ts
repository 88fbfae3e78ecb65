/** Bugs in the parallel scan of GC, and in the continuation of its rounds. */
import type { PlantedBug } from "./bug.ts";

const bug = (
  id: string,
  name: string,
  file: string,
  find: string,
  replace: string,
): PlantedBug => ({
  id,
  name,
  source: "docs/design/transactions.md",
  tier: 1,
  edits: [{ file: `client/core/${file}.ts`, find, replace }],
  scenarios: ["gc-rounds"],
});

export const GC_ROUND_BUGS: readonly PlantedBug[] = [
  bug(
    "G50",
    "a continued round of GC forgets the ranges that have failed",
    "gc/gc-scan",
    "[...this.#postponed, ...this.#failed]",
    "[...this.#postponed]",
  ),
  bug(
    "G51",
    "a scan of GC follows a new leader without a slot of that store",
    "gc/gc-scan",
    "throw new Redirected();",
    "void new Redirected();",
  ),
  bug(
    "G52",
    "a continued round of GC forgets the locks of running transactions",
    "gc/gc-scan",
    "if (result.oldest !== undefined)",
    "if (result.oldest === 0n)",
  ),
  bug(
    "G53",
    "GC skips the keys for which PD lists no region",
    "gc/gc-scan",
    "this.#scan({ start, end }, route)",
    "this.#scan({ start: route.region.startKey, end }, route)",
  ),
  bug(
    "G54",
    "a continued round of GC scans all regions again",
    "gc/collector",
    "continues ? last.remaining",
    "continues && due < 0n ? last.remaining",
  ),
];
