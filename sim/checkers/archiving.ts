/**
 * Fills the version archive from the entries that replicas apply. A store's data is read only for
 * ingested tables, and for an entry that a change of the region in the same step may have voided.
 */
import { inRange, type Key } from "../../engine/base/bytes.ts";
import type { LogIndex } from "../../engine/base/ids.ts";
import type { KeyRange } from "../../engine/base/range.ts";
import type { Timestamp } from "../../engine/base/timestamp.ts";
import { decodeKey, keyOfVersion, timestampOfVersion, versionKey } from "../../engine/mvcc/keys.ts";
import { decodeWrite, isChange } from "../../engine/mvcc/record/write.ts";
import { entryAt } from "../../engine/raft/log.ts";
import { decodeEntry, type WriteEntry } from "../../engine/region/command.ts";
import { epochOf, isInitialized, overlaps } from "../../engine/region/descriptor.ts";
import { isMergeSource } from "../../engine/region/merge-state.ts";
import type { Replica } from "../../engine/region/replica.ts";
import type { KvOperation } from "../../engine/storage/types.ts";
import type { KvView } from "../../engine/storage/view.ts";
import { view as viewOf } from "../../engine/store/query.ts";
import { damagedReplicas } from "../cluster/injected-damage.ts";
import { REPLICA_CHANGED } from "../kernel/events.ts";
import { emit, on } from "../kernel/run-state.ts";
import type { StoreMachine, World } from "../kernel/world.ts";
import { publishedOf } from "./published-state.ts";
import {
  type ArchivedGap,
  archiveOf,
  COMMIT_ARCHIVED,
  IMPORT_ARCHIVED,
  NEVER,
  rangeOfKey,
} from "./version-archive.ts";

/** The first bytes of entries with raw writes. */
const RAW_ENTRIES: ReadonlySet<number> = new Set([1, 10]);

const BOOKKEEPING = ["forget_writes", "gap_timestamp", "backup_mark"] as const;

const changesNoVersion = (entry: {
  type: string;
}): entry is { type: (typeof BOOKKEEPING)[number] } =>
  BOOKKEEPING.some((type) => type === entry.type);

/** A replica after a step. */
interface Applier {
  readonly world: World;
  readonly machine: StoreMachine;
  readonly replica: Replica;
}

export function watchAppliedEntries(world: World): void {
  on(world, REPLICA_CHANGED, (_, machine, before, replica) => {
    if (!isInitialized(replica.region)) return;
    if (replica.damaged !== undefined) archiveFromLog({ world, machine, replica });
    else if (replica.applied !== before?.applied || before.damaged !== undefined)
      archiveEntries({ world, machine, replica });
  });
}

/**
 * A leader can acknowledge a write in the step in which it finds damage. Its data cannot be trusted
 * then, so only those entries are archived whose effect follows from the log.
 */
function archiveFromLog(applier: Applier): void {
  const { world, replica } = applier;
  const { log } = replica.raft;
  const known = archiveOf(world).regions.get(replica.region.id);
  if (known?.version !== epochOf(replica.region).version || known.applied < log.base) return;
  let last = known.applied;
  for (; last < Math.min(replica.applied, log.last); last++) {
    const { type, data } = entryAt(log, (last + 1) as LogIndex);
    if (type !== "normal" || data.length === 0 || RAW_ENTRIES.has(data[0]!)) continue;
    const entry = decodeEntry(data, world.wire);
    if (changesNoVersion(entry)) continue;
    if (entry.type !== "write" || entry.version !== known.version) break;
  }
  archiveEntries(applier, last);
}

function archiveEntries(applier: Applier, applied: number = applier.replica.applied): void {
  const { world, replica } = applier;
  const { region, raft } = replica;
  const { regions, commits, unknown } = archiveOf(world);
  const { version } = epochOf(region);
  const range = { start: region.startKey, end: region.endKey };
  const known = regions.getOrInsertComputed(region.id, () => ({
    applied: raft.log.base,
    version: -1,
    ranges: new Map(),
    commitsBefore: new Map(),
  }));
  known.ranges.getOrInsert(version, range);
  if (applied < known.applied) return;
  // Entries escape the archive only if they were applied by a replica that a fault has damaged.
  if (
    known.applied < raft.log.base &&
    damagedReplicas(world).some((one) => overlaps(one.region, region))
  )
    unknown.push(range);
  /** The region's version at the entry, unless an entry before it may have changed that. */
  let current = known.version;
  const ingested: KeyRange[] = [];
  for (let index = Math.max(known.applied, raft.log.base) + 1; index <= applied; index++) {
    known.commitsBefore.set(index, commits.length);
    const { type, data } = entryAt(raft.log, index as LogIndex);
    if (type !== "normal" || data.length === 0 || RAW_ENTRIES.has(data[0]!)) continue;
    const entry = decodeEntry(data, world.wire);
    if (changesNoVersion(entry) || entry.version < known.version) continue;
    const isCertain =
      entry.version === current || (entry.version === version && !isMergeSource(replica));
    if (entry.type === "write") {
      archiveWrite(applier, entry, isCertain);
      // Ingested versions are read after the step, so those that it has also deleted are missed.
      unknown.push(...ingested.flatMap((one) => deletedParts(entry, one)));
    } else if (entry.type === "ingest") {
      archiveTables(applier, entry);
      ingested.push({ start: entry.start, end: entry.end });
    } else current = -1;
  }
  [known.applied, known.version] = [applied, version];
}

/** The parts of `range` whose versions the entry deletes. */
export const deletedParts = (
  { operations }: Pick<WriteEntry, "operations">,
  range: KeyRange,
): KeyRange[] =>
  operations.flatMap((one) => {
    if (one.type !== "delete_range" || one.cf !== "write") return [];
    const start = one.start > range.start ? one.start : range.start;
    const end = range.end === "" || (one.end !== "" && one.end < range.end) ? one.end : range.end;
    return inRange(start, start, end) ? [{ start, end }] : [];
  });

function archiveWrite(applier: Applier, entry: WriteEntry, isCertain: boolean): void {
  const { world } = applier;
  const addGap = ({ start, end }: KeyRange): void => {
    const isRecorded = entry.hasGaps === true;
    archiveOf(world).gaps.push({ start, end, ...timesOf(world), isCertain, isRecorded });
  };
  archiveHeldLocks(world, entry, isCertain);
  const deleted: KeyRange[] = [];
  const { longValues, locks } = archiveOf(world);
  for (const operation of entry.operations) {
    if (operation.type !== "put") continue;
    const { cf, key, value } = operation;
    if (cf === "default") longValues.set(key, value);
    else if (cf === "lock" && locks.get(key)?.push(value) === undefined) locks.set(key, [value]);
  }
  const { operations } = entry;
  for (const [at, operation] of operations.entries()) {
    if (operation.cf !== "write" || operation.type === "delete") continue;
    if (operation.type === "delete_range") {
      deleted.push(operation);
      archiveDeletion(applier, operation, isCertain);
      addGap(operation);
      continue;
    }
    const { key, value } = operation;
    // A range deletion writes old records again, without their values.
    if (deleted.some(({ start, end }) => inRange(key, start, end))) continue;
    if (isImportOverCommit(operation, operations[at + 1])) continue;
    const isImport = isImportOverCommit(operations[at - 1], operation);
    const record = isCertain ? value : storeView(applier).get("write", key);
    if (record && archiveRecord(applier, key, record, isImport))
      addGap(rangeOfKey(keyOfVersion(key)));
  }
}

/** An import over a commit without a value writes twice. The second record keeps the start ts. */
function isImportOverCommit(first?: KvOperation, second?: KvOperation): boolean {
  if (first?.type !== "put" || second?.type !== "put" || first.key !== second.key) return false;
  if (first.cf !== "write" || second.cf !== "write") return false;
  const decoded = decodeWrite(first.value);
  return (
    decoded.ok && isChange(decoded.write) && decoded.write.startTs === timestampOfVersion(first.key)
  );
}

function archiveHeldLocks(world: World, { operations }: WriteEntry, isCertain: boolean): void {
  const { heldLocks } = archiveOf(world);
  const addedAt = publishedOf(world).issuedTs;
  for (const operation of operations) {
    if (operation.cf !== "lock") continue;
    if (operation.type === "delete_range") {
      for (const key of heldLocks.keys())
        if (inRange(key, operation.start, operation.end)) heldLocks.delete(key);
    } else if (operation.type === "put" && isCertain) {
      heldLocks.set(operation.key, { record: operation.value, addedAt });
    } else {
      heldLocks.delete(operation.key);
    }
  }
}

function archiveDeletion(applier: Applier, range: KeyRange, isCertain: boolean): void {
  const { world } = applier;
  const view = isCertain ? undefined : storeView(applier);
  for (const { encoded, versions } of archiveOf(world).within(range)) {
    for (const version of versions) {
      const bytes = view?.get("write", versionKey(encoded, version.commitTs as Timestamp));
      const stored = bytes && decodeWrite(bytes);
      if (version.removedAt === NEVER && !(stored?.ok === true && isChange(stored.write)))
        version.removedAt = publishedOf(world).issuedTs;
    }
  }
  if (!isCertain) noteDamage(applier, range);
}

function archiveTables(applier: Applier, { start, end }: KeyRange): void {
  const { world } = applier;
  const view = storeView(applier);
  const cursor = view.cursor("write", { lower: start, upper: end });
  const archive = archiveOf(world);
  let isCertain = false;
  for (cursor.seek(start); cursor.valid; cursor.next()) {
    const { key, value } = cursor;
    const [decoded, commitTs] = [decodeWrite(value), timestampOfVersion(key)];
    if (!decoded.ok || decoded.write.startTs !== commitTs) continue;
    // This replica may not have collected an earlier version yet.
    const known = archive.versionsOf(decodeKey(keyOfVersion(key)) ?? "");
    if (known.some((one) => one.commitTs === commitTs && one.removedAt === NEVER)) continue;
    const long = decoded.write.shortValue === undefined ? view.get("default", key) : undefined;
    if (long !== undefined) archiveOf(world).longValues.set(key, long.slice());
    isCertain = archiveRecord(applier, key, value) || isCertain;
  }
  noteDamage(applier, { start, end });
  archive.gaps.push({ start, end, ...timesOf(world), isCertain, isRecorded: true });
}

/** True for an imported version. */
function archiveRecord(
  { world, machine, replica }: Applier,
  stored: Key,
  record: Uint8Array,
  isImport: boolean = false,
): boolean {
  const decoded = decodeWrite(record);
  if (!decoded.ok) return false;
  const { type, startTs: valueTs, shortValue, expiresAtMs } = decoded.write;
  if (type === "rollback") return false;
  const encoded = keyOfVersion(stored);
  const [key, commitTs] = [decodeKey(encoded), timestampOfVersion(stored)];
  if (key === undefined || commitTs === undefined) return false;
  const startTs = isImport && type !== "lock" ? commitTs : valueTs;
  const value =
    type === "put"
      ? (shortValue?.slice() ?? archiveOf(world).longValues.get(versionKey(encoded, valueTs)))
      : undefined;
  const [addedAt, removedAt] = [publishedOf(world).issuedTs, NEVER];
  const version = { key, encoded, type, startTs, commitTs, value, expiresAtMs, addedAt, removedAt };
  if (archiveOf(world).add(version) && type !== "lock")
    emit(
      world,
      startTs === commitTs ? IMPORT_ARCHIVED : COMMIT_ARCHIVED,
      version,
      machine.name,
      replica.region.id,
    );
  return startTs === commitTs;
}

const timesOf = (world: World): Pick<ArchivedGap, "atUs" | "addedAt"> => ({
  atUs: world.timeUs,
  addedAt: publishedOf(world).issuedTs,
});

function storeView({ machine }: Applier): KvView {
  machine.watched.takeDamage();
  return viewOf(machine.state!, machine.watched);
}

function noteDamage({ world, machine }: Applier, range: KeyRange): void {
  if (machine.watched.takeDamage().length > 0) archiveOf(world).unknown.push(range);
}
