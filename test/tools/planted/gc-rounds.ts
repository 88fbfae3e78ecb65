/** Bugs in the parallel scan of GC, and in the continuation of its rounds. */
import { bugsWith, type PlantedBug } from "./bug.ts";

const bug = bugsWith({ source: "docs/design/transactions.md", tier: 1, scenarios: ["gc-rounds"] });

export const GC_ROUND_BUGS: readonly PlantedBug[] = [
  bug("G50", "a continued round of GC forgets the ranges that have failed", {
    file: "client/core/gc/gc-scan.ts",
    find: "[...this.#postponed, ...this.#failed]",
    replace: "[...this.#postponed]",
  }),
  bug("G51", "a scan of GC follows a new leader without a slot of that store", {
    file: "client/core/gc/gc-scan.ts",
    find: "throw new Redirected();",
    replace: "void new Redirected();",
  }),
  bug("G52", "a continued round of GC forgets the locks of running transactions", {
    file: "client/core/gc/gc-scan.ts",
    find: "if (result.oldest !== undefined)",
    replace: "if (result.oldest === 0n)",
  }),
  bug("G53", "GC skips the keys for which PD lists no region", {
    file: "client/core/gc/gc-scan.ts",
    find: "this.#scan({ start, end }, route)",
    replace: "this.#scan({ start: route.region.startKey, end }, route)",
  }),
  bug("G54", "a continued round of GC scans all regions again", {
    file: "client/core/gc/collector.ts",
    find: "continues ? last.remaining",
    replace: "continues && due < 0n ? last.remaining",
  }),
];
