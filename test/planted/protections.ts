/** Planted bugs that each remove a store's protection against a trait of TiKV's clients. */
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
  source: "TiKV's clients",
  tier: 3,
  edits: [{ file: `engine/${file}.ts`, find, replace }],
  scenarios: ["defective-clients"],
});

/** Most make the protection depend on a trait that its client lacks. */
export const PROTECTION_BUGS: readonly PlantedBug[] = [
  bug(
    "J11",
    "a lock overwrites an update that its transaction has not seen",
    "mvcc/command/pessimistic-lock",
    "traits.locksAtNewTimestamp && ",
    "traits.dropsLastRegion && ",
  ),
  bug(
    "J12",
    "an expired primary lock leaves no rollback record",
    "mvcc/command/check-status",
    "request.resolvingPessimisticLock && traits.takesExpiryForRollback",
    "request.resolvingPessimisticLock && traits.dropsLastRegion",
  ),
  bug(
    "J13",
    "a lost primary lock leaves no rollback record",
    "mvcc/command/check-status",
    'asked === "nothing" && traits.takesExpiryForRollback',
    'asked === "nothing" && traits.dropsLastRegion',
  ),
  bug(
    "J14",
    "`cleanup_locks` overlooks a missing key",
    "mvcc/command/check-secondaries",
    "!traits.commitsMissingSecondaries",
    "!traits.dropsLastRegion",
  ),
  bug(
    "J15",
    "`cleanup_locks` overlooks the primary key",
    "mvcc/command/check-status",
    "[...lockInfo.secondaries, primaryKey]",
    "[...lockInfo.secondaries]",
  ),
  bug(
    "J16",
    "`Cleanup` rolls an asynchronous commit back",
    "mvcc/command/rollback",
    "traits.cleansUpUnchecked &&",
    "traits.dropsLastRegion &&",
  ),
  bug(
    "J17",
    "a rollback after the commit removes secondary locks",
    "mvcc/command/rollback",
    "traits.rollsBackUnchecked ?",
    "traits.dropsLastRegion ?",
  ),
  bug(
    "J18",
    "a lock without a primary key is never resolved",
    "mvcc/command/check-status",
    "traits.stallsAtMissingPrimary &&",
    "traits.dropsLastRegion &&",
  ),
  bug(
    "J19",
    "Python's scan gets region errors",
    "service/scans/guard",
    'method === "RawScan" && traits.ignoresScanErrors',
    'method === "RawScan" && traits.dropsLastRegion',
  ),
  bug(
    "J20",
    "a scan is not cut to the client's old route",
    "service/scans/guard",
    "isCut ? { ...request, endKey: routeEnd } : request",
    "isCut ? { ...request } : request",
  ),
  bug(
    "J21",
    "Rust's scan starts again after the last region",
    "service/scans/guard",
    "!isOpen && routeEnd === EMPTY_KEY",
    "isOpen && reverse",
  ),
  bug(
    "J22",
    "Rust's scan without an end stops after one region",
    "service/scans/guard",
    "if (kvs.length === 0) return answer(scan, first);",
    "if (kvs.length >= 0) return answer(scan, first);",
  ),
  bug(
    "J23",
    "a corrected client gets the keys of later regions twice",
    "service/scans/guard",
    "traits.stopsAtFirstRegion || kvs.length >= rest.limit",
    "traits.misreadsOpenEnds || kvs.length >= rest.limit",
  ),
  bug(
    "J24",
    "Rust's reverse raw scan from the top is empty",
    "service/scans/guard",
    "isOpen ? { ...request, startKey: ABOVE_ALL_KEYS } : request",
    "isOpen ? { ...request, startKey: request.endKey } : request",
  ),
  bug(
    "J25",
    "Rust's reverse scan of a snapshot omits the last region",
    "service/scans/guard",
    "traits.scansDownFromEmptyKey &&",
    "traits.dropsLastRegion &&",
  ),
  bug(
    "J26",
    "Java's scan omits the last region",
    "service/scans/guard",
    'method === "KvScan" && traits.dropsLastRegion',
    'method === "KvScan" && traits.ignoresScanErrors',
  ),
];
