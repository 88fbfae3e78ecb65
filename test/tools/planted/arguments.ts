/** Planted bugs that only an extreme or absent argument shows. */
import { bugsWith, type PlantedBug } from "./bug.ts";

const bug = bugsWith({
  source: "docs/reference/api-client.md",
  tier: 1,
  scenarios: ["extreme-arguments"],
});

export const ARGUMENT_BUGS: readonly PlantedBug[] = [
  bug("XA1", "the limit of a scan is cut to 32 bits", {
    file: "client/core/routing/paging.ts",
    find: "this.#left = left;",
    replace: "this.#left = left === Infinity ? left : left >>> 0;",
  }),
  bug("XA2", "a raw deleteRange without an end spares the keys from 0xff on", {
    file: "client/core/raw/raw-client.ts",
    find: "end: keyOf(end) }",
    replace: 'end: end === "" ? ("\\xff" as Key) : keyOf(end) }',
  }),
  bug("XA3", "a scan ignores the option after if it is the empty key", {
    file: "client/core/routing/paging.ts",
    find: "after === undefined || isAbsent(after)",
    replace: 'after === undefined || isAbsent(after) || after === ""',
  }),
];
