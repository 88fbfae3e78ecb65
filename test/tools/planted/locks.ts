/** Planted bugs by which a transaction that has ended or died holds others up, or is undone. */
import { bugsWith, type PlantedBug } from "./bug.ts";

const bug = bugsWith({ source: "Rutile 0.5.0", tier: 1, scenarios: ["mixed-modes"] });

export const LOCK_BUGS: readonly PlantedBug[] = [
  bug("T50", "a client keeps asking for a primary whose transaction has released all its locks", {
    file: "client/core/locks/resolver.ts",
    find: "if (rollbackIfNotExist) continue;",
    replace:
      'if (!rollbackIfNotExist) await backoff.wait("transaction_not_found", "no primary");\n        if (lock.lockVersion > 0n) continue;',
  }),
  bug("T51", "a lock request waits in the store before it has seen that the lock has expired", {
    file: "client/core/writes/locking.ts",
    find: "for (let waitMs = 0; ;)",
    replace: "for (let waitMs = 1000; ;)",
  }),
  bug("T52", "the deadlock detector does not know of prewrites and reads that wait", {
    file: "client/core/locks/lock-waits.ts",
    find: "if (waitMs > 0 && cluster.stores.areRutile) {",
    replace: "if (waitMs < 0 && cluster.stores.areRutile) {",
  }),
  bug("T56", "a commit that is cancelled on its way leaves its locks until they expire", {
    file: "client/core/txn/transaction-end.ts",
    find: "await UndeterminedCommit.settle(error, later);",
    replace: "if (startTs < 0n) await UndeterminedCommit.settle(error, later);",
  }),
  bug("T53", "a range deletion removes the commit record that decides locks outside its range", {
    file: "engine/mvcc/command/delete-range.ts",
    find: "commitTs < safePoint) return undefined;",
    replace: "commitTs >= safePoint) return undefined;",
  }),
  bug("T54", "a range deletion removes a secondary lock of an async commit", {
    file: "engine/mvcc/command/delete-range.ts",
    find: "|| lock.sharedWith !== undefined)",
    replace: "|| lock.sharedWith !== undefined || lock.secondaries?.length === 0)",
  }),
  bug("T55", "a range deletion does not wait for a commit that is in the log", {
    file: "engine/store/scheduler/deleting.ts",
    find: "if (write === undefined) return false;",
    replace: "if (write === undefined || deletion > 0) return false;",
  }),
  bug("T57", "a default timeout ends before a dead client's lock expires", {
    source: "Rutile 0.10.0",
    scenarios: ["crashed-workers"],
    file: "client/core/calls/backoff.ts",
    find: "backoff.extension = extensionOf(options);",
    replace: "if (defaultMs < 0) backoff.extension = extensionOf(options);",
  }),
  bug("T58", "conflicts at the moving head of a queue use up the default attempts", {
    source: "Rutile 0.10.0",
    scenarios: ["crashed-workers"],
    file: "client/core/txn/retries.ts",
    find: "const MAX_ATTEMPTS = 128;",
    replace: "const MAX_ATTEMPTS = 16;",
  }),
];
