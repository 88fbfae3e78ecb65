/**
 * The audit of all records: at the end of a run every record of every region is read where it
 * lies, and held against what clients asked for and were told. Each rule is a sentence of its own:
 * a transaction happened on all of its keys at one timestamp or on none, what was acknowledged is
 * there, nothing is that nobody wrote, and no key says two things about one transaction. What may
 * have been collected as garbage is not missed.
 */
import { equalBytes, escaped, type Key } from "../../engine/base/bytes.ts";
import { isChange, type Write } from "../../engine/mvcc/record/write.ts";
import { view as viewOf } from "../../engine/store/query.ts";
import type { World } from "../kernel/world.ts";
import {
  type Author,
  type Authors,
  type FlashbackRange,
  intentOf,
  transactionAuthors,
  rawKeysOf,
  knownRawKeys,
} from "./authors.ts";
import { copyProblem, isCopy } from "./backups.ts";
import { isExplained } from "./named-tables.ts";
import { type KeyRecords, type Record, recordsOf } from "./records.ts";
import { passed, skipped, violated, atEnd } from "./verdict.ts";
import { takesPart } from "../cluster/left-out.ts";
import { type Placed, placedReplicas, replicasOf } from "../cluster/replicas.ts";
import { replicaChecker } from "./replicas.ts";
import { unavailableOf } from "../cluster/unavailable.ts";
import { on } from "../kernel/run-state.ts";
import { PLUGIN_CALLED_STORE } from "../kernel/events.ts";
import { unlessExpired } from "./expiry.ts";
import { reached } from "../cluster/coverage-points.ts";
import { archiveOf, missingChange, NEVER } from "./version-archive.ts";

export function watchRecords(world: World): void {
  on(world, PLUGIN_CALLED_STORE, (_, call) => {
    for (const key of rawKeysOf(call)) knownRawKeys(world).add(key);
  });
  atEnd(world, checkRecords);
}

/** When all has converged: all records of transactions, as the leaders of the regions have them. */
export function checkRecords(world: World): void {
  const authors = transactionAuthors(world);
  const { lost } = unavailableOf(world);
  if (authors.size === 0) return;
  // Nothing can be said of a transaction that is lost in part.
  if (lost.length > 0) return skipped(world, "records", "a region is lost");
  const [keys, copies]: [KeyRecords[], KeyRecords[]] = [[], []];
  for (const machine of world.stores) {
    for (const replica of replicasOf(machine)) {
      const { region, raft } = replica;
      if (raft.role !== "leader" || !takesPart(world, machine)) continue;
      const found = readRegion(world, { machine, replica });
      if (typeof found === "string") {
        const text = `region ${region.id} on ${machine.name}: ${found}`;
        violated(world, "records", text, { nodes: [machine.name], group: region.id });
        return;
      }
      for (const one of found) (isCopy(one.key) ? copies : keys).push(one);
    }
  }
  const problem =
    judgeRecords(authors, keys, replicaChecker(world).safePoint) ??
    copyProblem(authors, copies) ??
    lostVersion(world, [...keys, ...copies]);
  if (problem === undefined) return passed(world, "records", keys.length);
  const named = [...authors.values()].filter(({ startTs }) => problem.includes(String(startTs)));
  const clients = new Set(named.map(({ client }) => client));
  violated(world, "records", problem, { nodes: [...clients] });
}

/** GC may have removed only those archived changes that no later read can return. */
function lostVersion(world: World, records: readonly KeyRecords[]): string | undefined {
  const [archive, { safePoint }] = [archiveOf(world), replicaChecker(world)];
  const byKey = new Map(records.map(({ key, versions }) => [key, versions]));
  for (const { key, versions } of archive.keys.values()) {
    const changes = byKey.get(key)?.filter(({ write }) => isChange(write));
    const stored = new Map(changes?.map(({ commitTs, write }) => [commitTs, write]));
    const missing = missingChange(versions, (commitTs) => stored.get(commitTs), safePoint);
    if (missing !== undefined && !archive.isUnknown(key))
      return `key ${text(key)} has lost the version that ${missing.startTs} committed at ${missing.commitTs}`;
    if (
      versions.some(
        (one) => one.type !== "lock" && one.removedAt === NEVER && !stored.has(one.commitTs),
      )
    )
      reached(world, "old version removed");
  }
  return undefined;
}

/**
 * A leader may have injected corruption that no request has read yet. Its records are then taken
 * from another replica at the same index. Quarantines excuse nothing: one replica must be readable.
 */
function readRegion(world: World, leader: Placed): readonly KeyRecords[] | string {
  const { region, applied } = leader.replica;
  for (const { machine, replica } of [leader, ...(placedReplicas(world).get(region.id) ?? [])]) {
    const { state, watched } = machine;
    if (state === undefined || replica.applied !== applied || replica.damaged !== undefined)
      continue;
    watched.takeDamage();
    const found = recordsOf(viewOf(state, watched), region, knownRawKeys(world));
    if (!watched.takeDamage().some((damage) => isExplained(machine, damage))) return found;
  }
  return "no replica is readable";
}

/**
 * The first rule that is broken, in words; undefined where all hold. Versions may be gone that
 * nobody misses who reads at `safePoint` or later.
 */
export function judgeRecords(
  authors: Authors,
  keys: Iterable<KeyRecords>,
  safePoint: bigint = 0n,
): string | undefined {
  const txnStatuses: TxnStatuses = {
    safePoint,
    committed: new Map(),
    rolledBack: new Map(),
    newest: new Map(),
    deleted: deletedBy(authors, safePoint),
    flashbacks: [...authors.values()].filter(({ flashbackRange }) => flashbackRange !== undefined),
  };
  for (const records of keys) {
    const problem = judgeKey(authors, records, txnStatuses);
    if (problem !== undefined) return `key ${text(records.key)}: ${problem}`;
  }
  for (const author of authors.values()) {
    const problem = judgeAuthor(author, txnStatuses);
    if (problem !== undefined)
      return `transaction ${author.startTs} of ${author.client} ${problem}`;
  }
  return undefined;
}

/** Keys that were meant to be deleted, or to expire by the safe point: GC may leave no record. */
function deletedBy(authors: Authors, safePoint: bigint): ReadonlySet<Key> {
  const keys = new Set<Key>();
  const ofRanges = [...authors.values()].filter(({ deletedRange }) => deletedRange !== undefined);
  for (const { writes, startTs } of authors.values()) {
    const later = ofRanges.filter((one) => startTs < one.startTs && one.startTs <= safePoint);
    for (const [key, intent] of writes) {
      const isDeleted = intent.type === "delete" || later.some((one) => intentOf(one, key));
      if (isDeleted || !unlessExpired(intent, safePoint)) keys.add(key);
    }
  }
  return keys;
}

/** What all keys together say of transactions, by start timestamp. Mutable. */
interface TxnStatuses {
  readonly safePoint: bigint;
  readonly deleted: ReadonlySet<Key>;
  readonly flashbacks: readonly Author[];
  /** Commit timestamp of the newest version of each key. */
  readonly newest: Map<Key, bigint>;
  readonly committed: Map<bigint, Map<Key, bigint>>;
  readonly rolledBack: Map<bigint, Set<Key>>;
}

function judgeKey(
  authors: Authors,
  records: KeyRecords,
  txnStatuses: TxnStatuses,
): string | undefined {
  const { key, versions, lockedBy, values } = records;
  for (const [i, version] of versions.entries()) {
    const problem = judgeVersion(authors, records, i, version, txnStatuses.safePoint);
    if (problem !== undefined) return `at ${version.commitTs} ${problem}`;
    note(txnStatuses, key, version);
  }
  const [newest] = versions;
  if (newest !== undefined) txnStatuses.newest.set(key, newest.commitTs);
  const isOver = (startTs: bigint): boolean =>
    txnStatuses.committed.get(startTs)?.has(key) === true ||
    txnStatuses.rolledBack.get(startTs)?.has(key) === true;
  for (const startTs of txnStatuses.committed.keys()) {
    if (txnStatuses.committed.get(startTs)?.has(key) !== true) continue;
    if (txnStatuses.rolledBack.get(startTs)?.has(key) === true) {
      return `transaction ${startTs} is both committed and rolled back`;
    }
  }
  if (lockedBy !== undefined && isOver(lockedBy)) {
    return `transaction ${lockedBy} has ended but still holds a lock`;
  }
  const stray = values.find(({ needed, startTs }) => !needed && startTs > txnStatuses.safePoint);
  return stray === undefined ? undefined : `the value of ${stray.startTs} belongs to no version`;
}

function note({ committed, rolledBack }: TxnStatuses, key: Key, { commitTs, write }: Record): void {
  if (write.type !== "rollback")
    committed.getOrInsertComputed(write.startTs, () => new Map()).set(key, commitTs);
  if (write.type === "rollback" || write.overlappedRollback)
    rolledBack.getOrInsertComputed(commitTs, () => new Set()).add(key);
}

function judgeVersion(
  authors: Authors,
  { key, versions }: KeyRecords,
  i: number,
  { commitTs, write, value }: Record,
  safePoint: bigint,
): string | undefined {
  if (write.type === "rollback") {
    return write.startTs === commitTs ? undefined : `${write.startTs} is rolled back`;
  }
  const { startTs, type } = write;
  const isIngested = commitTs === startTs && authors.get(startTs)?.isIngestion === true;
  if (commitTs <= startTs && !isIngested) return `${startTs} is committed, which began later`;
  const again = versions.find(
    (other, at) => at > i && other.write.startTs === startTs && other.write.type !== "rollback",
  );
  if (again !== undefined) return `${startTs} is committed, and at ${again.commitTs} again`;
  const author = authors.get(startTs);
  if (author?.flashbackRange !== undefined) {
    return flashbackProblem(versions, i, value, author.flashbackRange.targetTs, safePoint);
  }
  const intent = author && intentOf(author, key);
  if (intent === undefined) return `${startTs} is committed, which never wrote here`;
  // The keys that a store has found by itself are not among the `deletedKeys`.
  const mayBeErased = author!.deletedKeys?.has(key) === true || !author!.writes.has(key);
  if (type === "lock" && mayBeErased) return undefined;
  if (intent.type !== type) return `${startTs} did a ${type}, and meant a ${intent.type}`;
  if (type === "put" && (value === undefined || !equalBytes(value, intent.value))) {
    return `${startTs} did not put the value that it meant to`;
  }
  if (write.expiresAtMs !== (intent.expiresAtMs ?? 0))
    return `${startTs} has another expiry than it meant`;
  return (
    lastChangeProblem(versions, i, write, safePoint) ?? fenceProblem(versions, i, write, safePoint)
  );
}

/** A flashback writes what its key was. */
function flashbackProblem(
  versions: readonly Record[],
  i: number,
  value: Uint8Array | undefined,
  to: bigint,
  safePoint: bigint,
): string | undefined {
  if (to <= safePoint) return undefined;
  const old = versions
    .slice(i + 1)
    .find(({ commitTs, write }) => commitTs <= to && isChange(write));
  const was = unlessExpired(old?.write, to)?.type === "put" ? old?.value : undefined;
  if (was === undefined && value === undefined) return undefined;
  if (was !== undefined && value !== undefined && equalBytes(was, value)) return undefined;
  return `it was flashed back to ${to}, and does not hold what it held then`;
}

/** A record that changes nothing names the last one that does. */
function lastChangeProblem(
  versions: readonly Record[],
  i: number,
  { lastChange }: Write,
  safePoint: bigint,
): string | undefined {
  if (lastChange.type === "unknown") return undefined;
  if (lastChange.type === "at" && lastChange.commitTs <= safePoint) return undefined;
  const last = versions.slice(i + 1).find(({ write }) => isChange(write));
  if (lastChange.type === "at") {
    if (last?.commitTs === lastChange.commitTs) return undefined;
    return `the last change is said to be at ${lastChange.commitTs}, not at ${last?.commitTs}`;
  }
  if (last === undefined || last.write.type === "delete") return undefined;
  return `no data is said to be there, although there is some at ${last.commitTs}`;
}

/** A fence is a later change. */
function fenceProblem(
  versions: readonly Record[],
  i: number,
  { gcFence }: Write,
  safePoint: bigint,
): string | undefined {
  if (gcFence === undefined || gcFence <= safePoint) return undefined;
  const there = versions.slice(0, i).some(({ commitTs }) => commitTs === gcFence);
  return there ? undefined : `the fence ${gcFence} is no version`;
}

function judgeAuthor(author: Author, txnStatuses: TxnStatuses): string | undefined {
  const { startTs, writes, reported } = author;
  if (author.isIngestion === true && reported.type === "nothing") return undefined;
  const committed = txnStatuses.committed.get(startTs);
  if (committed === undefined) {
    if (reported.type !== "committed") return undefined;
    const isExcused = (key: Key, isPrimary: boolean): boolean =>
      isGarbage(author, key, reported.commitTs, txnStatuses) ||
      flashbacksOver(author, key, reported.commitTs, txnStatuses).some(
        ({ commitTs = reported.commitTs }) => !isPrimary || reported.commitTs <= commitTs,
      );
    // A flashback rolls back the secondary locks of a later commit, but cannot undo its primary.
    const keys = [...writes.keys()];
    const missed =
      keys.some((key) => !isExcused(key, false)) ||
      (keys.length > 0 && !keys.some((key) => isExcused(key, true)));
    return missed ? "was acknowledged, but has no commit record" : undefined;
  }
  if (reported.type === "refused") return `was refused (${reported.reason}), and is committed`;
  const [[first, at] = []] = committed;
  for (const key of writes.keys()) {
    const commitTs = committed.get(key);
    // Who asks late what became of it, where its commit has been collected, is told that it was
    // rolled back, and leaves a record of that. It binds nobody: no lock of it is left anywhere.
    if (commitTs === undefined && isGarbage(author, key, at ?? 0n, txnStatuses)) continue;
    if (commitTs === undefined && flashbacksOver(author, key, at ?? 0n, txnStatuses).length > 0)
      continue;
    if (txnStatuses.rolledBack.get(startTs)?.has(key) === true) {
      return `is committed on ${text(first)}, and rolled back on ${text(key)}`;
    }
    if (commitTs === undefined) return `is committed on ${text(first)}, and not on ${text(key)}`;
    if (commitTs !== at) {
      return `is committed at ${at} on ${text(first)}, and at ${commitTs} on ${text(key)}`;
    }
  }
  if (reported.type === "committed" && reported.commitTs !== at) {
    return `was acknowledged at ${reported.commitTs}, and is committed at ${at}`;
  }
  return undefined;
}

/** The flashbacks that began after the transaction, and restored `key` to before `commitTs`. */
const flashbacksOver = (
  { startTs }: Author,
  key: Key,
  commitTs: bigint,
  statuses: TxnStatuses,
): readonly FlashbackRange[] =>
  statuses.flashbacks
    .flatMap((one) => (one.startTs > startTs ? (one.flashbackRange ?? []) : []))
    .filter(({ targetTs, start, end }) => targetTs < commitTs && key >= start && key < end);

/** Whether what the transaction did to `key` at `commitTs` may have been collected. */
function isGarbage(author: Author, key: Key, commitTs: bigint, txnStatuses: TxnStatuses): boolean {
  if (commitTs > txnStatuses.safePoint) return false;
  if (author.deletedKeys?.has(key) === true) return true;
  if (author.writes.get(key)?.type !== "put" || txnStatuses.deleted.has(key)) return true;
  return (txnStatuses.newest.get(key) ?? 0n) > commitTs;
}

const text = (key: Key | undefined): string => (key === undefined ? "none" : `"${escaped(key)}"`);
