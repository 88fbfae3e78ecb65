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
  source: "design note 010",
  tier: 1,
  edits: [{ file: `engine/${file}.ts`, find, replace }],
  scenarios: ["range-calls"],
});

export const RANGE_CALL_BUGS: readonly PlantedBug[] = [
  bug(
    "count-has-expired-keys",
    "a store counts and deletes the keys whose values have expired",
    "mvcc/read/live-keys",
    'write.type === "delete" || hasExpired(this.#snapshot, write)',
    'write.type === "delete" || (hasExpired(this.#snapshot, write) && this.count < 0)',
  ),
  bug(
    "count-passes-locks",
    "a count ignores the locks of transactions that commit into its snapshot",
    "mvcc/command/count",
    "conflictOf(snapshot, EMPTY_KEY, lock) !== undefined",
    "conflictOf(snapshot, EMPTY_KEY, lock) !== undefined && lock.ttlMs < 0",
  ),
  bug(
    "range-misses-commit",
    "a prewrite with a range does not conflict with newer writes in it",
    "mvcc/command/range-prewrite",
    "if (newer !== undefined)",
    "if (newer !== undefined && keys.length === 0)",
  ),
  bug(
    "range-misses-write-in-log",
    "a prewrite with a range does not wait for the writes in the log",
    "store/scheduler/range-prewrite",
    "if (!closeForDeletion(turn, ticket, range)) return undefined;",
    "if (ticket < 0 && !closeForDeletion(turn, ticket, range)) return undefined;",
  ),
  bug(
    "range-hides-commit",
    "reads do not wait for the deletes of a range that are in the log",
    "mvcc/command/range-prewrite",
    "memoryLocks: keys.map(",
    "memoryLocks: keys.slice(0, 1).map(",
  ),
];
