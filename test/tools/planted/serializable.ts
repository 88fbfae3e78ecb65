/** Bugs in the validation of serializable transactions. */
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
  scenarios: ["serializable"],
});

export const SERIALIZABLE_BUGS: readonly PlantedBug[] = [
  bug(
    "T41",
    "a serializable transaction does not validate the keys that it read",
    "txn/transaction",
    "    unlessAhead(options, this.#notes)?.addKey(key);\n",
    "",
  ),
  bug(
    "T42",
    "a serializable transaction does not validate the ranges that it scanned",
    "txn/transaction",
    "ask, observe);",
    "ask);",
  ),
  bug(
    "T43",
    "a validation ignores the locks of other transactions",
    "commit/serializable",
    "if (locks.length === 0) {",
    "if (locks.length >= 0) {",
  ),
  bug(
    "T44",
    "a scan that ends early does not validate its last row",
    "routing/paging",
    "{ ...range, end: keyAfter(key) }",
    "{ ...range, end: key }",
  ),
];
