/** Planted bugs that each remove a store's protection against a trait of TiKV's clients. */
import { bugsWith, type PlantedBug } from "./bug.ts";

const bug = bugsWith({ source: "TiKV's clients", tier: 3, scenarios: ["defective-clients"] });

/** Most make the protection depend on a trait that its client lacks. */
export const PROTECTION_BUGS: readonly PlantedBug[] = [
  bug("J11", "a lock overwrites an update that its transaction has not seen", {
    file: "engine/mvcc/command/pessimistic-lock.ts",
    find: "traits.locksAtNewTimestamp && ",
    replace: "traits.dropsLastRegion && ",
  }),
  bug("J12", "an expired primary lock leaves no rollback record", {
    file: "engine/mvcc/command/check-status.ts",
    find: "request.resolvingPessimisticLock && traits.takesExpiryForRollback",
    replace: "request.resolvingPessimisticLock && traits.dropsLastRegion",
  }),
  bug("J13", "a lost primary lock leaves no rollback record", {
    file: "engine/mvcc/command/check-status.ts",
    find: 'asked === "nothing" && traits.takesExpiryForRollback',
    replace: 'asked === "nothing" && traits.dropsLastRegion',
  }),
  bug("J14", "`cleanup_locks` overlooks a missing key", {
    file: "engine/mvcc/command/check-secondaries.ts",
    find: "!traits.commitsMissingSecondaries",
    replace: "!traits.dropsLastRegion",
  }),
  bug("J15", "`cleanup_locks` overlooks the primary key", {
    file: "engine/mvcc/command/check-status.ts",
    find: "[...lockInfo.secondaries, primaryKey]",
    replace: "[...lockInfo.secondaries]",
  }),
  bug("J16", "`Cleanup` rolls an asynchronous commit back", {
    file: "engine/mvcc/command/rollback.ts",
    find: "traits.cleansUpUnchecked &&",
    replace: "traits.dropsLastRegion &&",
  }),
  bug("J17", "a rollback after the commit removes secondary locks", {
    file: "engine/mvcc/command/rollback.ts",
    find: "traits.rollsBackUnchecked ?",
    replace: "traits.dropsLastRegion ?",
  }),
  bug("J18", "a lock without a primary key is never resolved", {
    file: "engine/mvcc/command/check-status.ts",
    find: "traits.stallsAtMissingPrimary &&",
    replace: "traits.dropsLastRegion &&",
  }),
  bug("J19", "Python's scan gets region errors", {
    file: "engine/service/scans/guard.ts",
    find: 'method === "RawScan" && traits.ignoresScanErrors',
    replace: 'method === "RawScan" && traits.dropsLastRegion',
  }),
  bug("J20", "a scan is not cut to the client's old route", {
    file: "engine/service/scans/guard.ts",
    find: "isCut ? { ...request, endKey: routeEnd } : request",
    replace: "isCut ? { ...request } : request",
  }),
  bug("J21", "Rust's scan starts again after the last region", {
    file: "engine/service/scans/guard.ts",
    find: "!isOpen && routeEnd === EMPTY_KEY",
    replace: "isOpen && reverse",
  }),
  bug("J22", "Rust's scan without an end stops after one region", {
    file: "engine/service/scans/guard.ts",
    find: "if (kvs.length === 0) return answer(scan, first);",
    replace: "if (kvs.length >= 0) return answer(scan, first);",
  }),
  bug("J23", "a corrected client gets the keys of later regions twice", {
    file: "engine/service/scans/guard.ts",
    find: "traits.stopsAtFirstRegion && request.limit",
    replace: "traits.misreadsOpenEnds && request.limit",
  }),
  bug("J24", "Rust's reverse raw scan from the top is empty", {
    file: "engine/service/scans/guard.ts",
    find: "isOpen ? { ...request, startKey: ABOVE_ALL_KEYS, endKey } : request",
    replace: "isOpen ? { ...request, startKey: endKey, endKey } : request",
  }),
  bug("J25", "Rust's reverse scan of a snapshot omits the last region", {
    file: "engine/service/scans/guard.ts",
    find: "traits.scansDownFromEmptyKey &&",
    replace: "traits.dropsLastRegion &&",
  }),
  bug("J26", "Java's scan omits the last region", {
    file: "engine/service/scans/guard.ts",
    find: 'method === "KvScan" && traits.dropsLastRegion',
    replace: 'method === "KvScan" && traits.ignoresScanErrors',
  }),
  bug("J27", "a store does not finish an expired asynchronous commit that a client asks about", {
    file: "engine/store/scheduler/protections.ts",
    find: "of unfinished)",
    replace: "of unfinished.slice(0, 0))",
  }),
  bug("J28", "a store does not finish an expired asynchronous commit that no client meets", {
    file: "engine/store/resolved-ts/rounds.ts",
    find: "of progress.abandoned)",
    replace: "of progress.abandoned.slice(0, 0))",
  }),
  bug("J38", "a store decides an expired asynchronous commit whose client may still be at work", {
    file: "engine/store/resolved-ts/rounds.ts",
    find: "physicalOf(turn.resolver.ts) - ABANDONED_MS",
    replace: "physicalOf(turn.resolver.ts) - ABANDONED_MS / 6",
  }),
  bug(
    "J29",
    "a resolver commits other keys although the owner has just rolled the primary key back",
    {
      file: "client/core/locks/resolver.ts",
      find: "{ ...primary, txnSize: 0n }",
      replace: "{ ...primary }",
    },
  ),
  bug("J30", "a correct client takes the rollback record of a former primary key for the outcome", {
    file: "engine/mvcc/command/check-status.ts",
    find: "isUnwritten ? withoutVerdict",
    replace: "isUnwritten && traits.dropsLastRegion ? withoutVerdict",
  }),
  bug("J31", "a correct client's reverse scan from the top gets keys twice", {
    file: "engine/service/scans/guard.ts",
    find: "isLast && request.endKey < routeStart ? routeStart",
    replace: "isLast && request.endKey < routeStart ? request.endKey",
  }),
  bug(
    "J32",
    "a correct client with the headers of Rust 0.4.0 gets the keys of later regions twice",
    {
      file: "engine/service/scans/guard.ts",
      find: "if (length === 0 || length >= limit)",
      replace: "if (length >= 0 || length >= limit)",
    },
  ),
  bug("J33", "the scan of a fork of the Rust client starts again after the last region", {
    file: "engine/service/scans/guard.ts",
    find: "{ kvs, regionError: staleCommand() }",
    replace: "{ kvs }",
  }),
  bug("J34", "a client without traits rolls back a key that a store has counted for the commit", {
    file: "engine/mvcc/command/rollback.ts",
    find: "!isCounted(lock) ||",
    replace: "!isCounted(lock) || startTs > 0n ||",
  }),
  bug("J35", "an asynchronous commit has no lock on a key that it has inserted and deleted", {
    scenarios: [],
    file: "engine/mvcc/command/prewrite.ts",
    find: "traits.commitsCheckedKeys && ",
    replace: "traits.dropsLastRegion && ",
  }),
];
