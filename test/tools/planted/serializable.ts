/** Bugs in the validation of serializable transactions. */
import { bugsWith, type PlantedBug } from "./bug.ts";

const bug = bugsWith({
  source: "docs/design/transactions.md",
  tier: 1,
  scenarios: ["serializable"],
});

export const SERIALIZABLE_BUGS: readonly PlantedBug[] = [
  bug("T41", "a serializable transaction does not validate the keys that it read", {
    file: "client/core/txn/transaction.ts",
    find: "    unlessAhead(options, this.#notes)?.addKey(key);\n",
    replace: "",
  }),
  bug("T42", "a serializable transaction does not validate the ranges that it scanned", {
    file: "client/core/txn/transaction.ts",
    find: "ask, observe);",
    replace: "ask);",
  }),
  bug("T43", "a validation ignores the locks of other transactions", {
    file: "client/core/commit/serializable.ts",
    find: "if (locks.length === 0) {",
    replace: "if (locks.length >= 0) {",
  }),
  bug("T44", "a scan that ends early does not validate its last row", {
    file: "client/core/routing/paging.ts",
    find: "{ ...range, end: keyAfter(key) }",
    replace: "{ ...range, end: key }",
  }),
];
