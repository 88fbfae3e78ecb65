/** Planted bugs of the counts and the range deletions that stores carry out. */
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
  edits: [{ file: `${file}.ts`, find, replace }],
  scenarios: ["range-calls"],
});

export const RANGE_CALL_BUGS: readonly PlantedBug[] = [
  bug(
    "IX15",
    "a count ends after its first page",
    "client/core/routing/paging",
    "while (this.#hasRest()) {",
    "while (count === 0 && this.#hasRest()) {",
  ),
  bug(
    "count-has-expired-keys",
    "a store counts and deletes the keys whose values have expired",
    "engine/mvcc/read/version-filter",
    "hasExpired(snapshot, change.write)",
    "hasExpired(snapshot, change.write) && this.#pairWork !== undefined",
  ),
  bug(
    "count-passes-locks",
    "a count ignores the locks of transactions that commit into its snapshot",
    "engine/mvcc/command/count",
    "conflictOf(snapshot, EMPTY_KEY, lock) !== undefined",
    "conflictOf(snapshot, EMPTY_KEY, lock) !== undefined && lock.ttlMs < 0",
  ),
  bug(
    "count-skips-lock",
    "a count skips an empty range together with the locks in it",
    "engine/mvcc/read/walk",
    "this.position = isBeyond ? bound : skipped;",
    "this.position = skipped;",
  ),
  bug(
    "range-misses-commit",
    "a prewrite with a range does not conflict with newer writes in it",
    "engine/mvcc/command/range-prewrite",
    "isolation: IsolationLevel.RCCheckTS,",
    "isolation: IsolationLevel.SI,",
  ),
  bug(
    "batch-misses-rollback",
    "a prewrite of many keys skips the table that has its own rollback record",
    "engine/store/backup/changed-sources",
    "newestTs >= ts",
    "newestTs > ts",
  ),
];
