/** Planted bugs by which a transaction that has ended or died holds others up, or is undone. */
import type { PlantedBug } from "./bug.ts";

const bug = (
  id: string,
  name: string,
  file: string,
  find: string,
  replace: string,
  scenario: string = "mixed-modes",
): PlantedBug => ({
  id,
  name,
  source: scenario === "mixed-modes" ? "Rutile 0.5.0" : "Rutile 0.10.0",
  tier: 1,
  edits: [{ file: `${file}.ts`, find, replace }],
  scenarios: [scenario],
});

export const LOCK_BUGS: readonly PlantedBug[] = [
  bug(
    "T50",
    "a client keeps asking for a primary whose transaction has released all its locks",
    "client/core/locks/resolver",
    "if (rollbackIfNotExist) continue;",
    `if (!rollbackIfNotExist) await backoff.wait("transaction_not_found", "no primary");
        if (lock.lockVersion > 0n) continue;`,
  ),
  bug(
    "T51",
    "a lock request waits in the store before it has seen that the lock has expired",
    "client/core/writes/locking",
    "for (let waitMs = 0; ;)",
    "for (let waitMs = 1000; ;)",
  ),
  bug(
    "T52",
    "the deadlock detector does not know of prewrites and reads that wait",
    "client/core/locks/lock-waits",
    "if (waitMs > 0 && cluster.stores.areRutile) {",
    "if (waitMs < 0 && cluster.stores.areRutile) {",
  ),
  bug(
    "T56",
    "a commit that is cancelled on its way leaves its locks until they expire",
    "client/core/txn/transaction-end",
    "await UndeterminedCommit.settle(error, later);",
    "if (startTs < 0n) await UndeterminedCommit.settle(error, later);",
  ),
  bug(
    "T53",
    "a range deletion removes the commit record that decides locks outside its range",
    "engine/mvcc/command/delete-range",
    "commitTs < safePoint) return undefined;",
    "commitTs >= safePoint) return undefined;",
  ),
  bug(
    "T54",
    "a range deletion removes a secondary lock of an async commit",
    "engine/mvcc/command/delete-range",
    "|| lock.sharedWith !== undefined)",
    "|| lock.sharedWith !== undefined || lock.secondaries?.length === 0)",
  ),
  bug(
    "T55",
    "a range deletion does not wait for a commit that is in the log",
    "engine/store/scheduler/deleting",
    "if (write === undefined) return false;",
    "if (write === undefined || deletion > 0) return false;",
  ),
  bug(
    "T57",
    "a default timeout ends before a dead client's lock expires",
    "client/core/calls/backoff",
    "backoff.extension = extensionOf(options);",
    "if (defaultMs < 0) backoff.extension = extensionOf(options);",
    "crashed-workers",
  ),
  bug(
    "T58",
    "conflicts at the moving head of a queue use up the default attempts",
    "client/core/txn/retries",
    "const MAX_ATTEMPTS = 128;",
    "const MAX_ATTEMPTS = 16;",
    "crashed-workers",
  ),
];
