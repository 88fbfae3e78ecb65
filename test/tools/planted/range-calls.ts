/** Planted bugs of the counts and the range deletions that stores carry out. */
import { bugsWith, type PlantedBug } from "./bug.ts";

const bug = bugsWith({
  source: "docs/design/transactions.md",
  tier: 1,
  scenarios: ["range-calls"],
});

export const RANGE_CALL_BUGS: readonly PlantedBug[] = [
  bug("IX15", "a count ends after its first page", {
    file: "client/core/routing/paging.ts",
    find: "while (this.#hasRest()) {",
    replace: "while (count === 0 && this.#hasRest()) {",
  }),
  bug("count-has-expired-keys", "a store counts and deletes the keys whose values have expired", {
    file: "engine/mvcc/read/version-filter.ts",
    find: "hasExpired(snapshot, change.write)",
    replace: "hasExpired(snapshot, change.write) && this.#pairWork !== undefined",
  }),
  bug(
    "count-passes-locks",
    "a count ignores the locks of transactions that commit into its snapshot",
    {
      file: "engine/mvcc/command/count.ts",
      find: "conflictOf(snapshot, EMPTY_KEY, lock) !== undefined",
      replace: "conflictOf(snapshot, EMPTY_KEY, lock) !== undefined && lock.ttlMs < 0",
    },
  ),
  bug("count-skips-lock", "a count skips an empty range together with the locks in it", {
    file: "engine/mvcc/read/walk.ts",
    find: "this.position = isBeyond ? bound : skipped;",
    replace: "this.position = skipped;",
  }),
  bug("range-misses-commit", "a prewrite with a range does not conflict with newer writes in it", {
    file: "engine/mvcc/command/range-prewrite.ts",
    find: "isolation: IsolationLevel.RCCheckTS,",
    replace: "isolation: IsolationLevel.SI,",
  }),
  bug(
    "batch-misses-rollback",
    "a prewrite of many keys skips the table that has its own rollback record",
    {
      file: "engine/store/backup/changed-sources.ts",
      find: "newestTs >= ts",
      replace: "newestTs > ts",
    },
  ),
];
