/**
 * Deletes expired raw values. A store scans its tables and proposes deletes to the regions that it
 * leads. A compaction filter could not do this: a replica that had dropped an expired value would
 * apply an earlier compare-and-swap differently from the replicas that still have it.
 */
import { EMPTY_KEY, type Key, keyAfter } from "../../base/bytes.ts";
import * as tree from "../../base/tree.ts";
import { isLeader, lastIndex } from "../../raft/query.ts";
import type { RawCommand } from "../../raw/command.ts";
import { expiryOf } from "../../raw/value.ts";
import { propose } from "../../region/drive.ts";
import { encodeWrites } from "../../region/propose.ts";
import type { Replica } from "../../region/replica.ts";
import { isWaiting, tryRead } from "../../region/try-read.ts";
import { isObsolete, overlapsOf } from "../../storage/lsm/compaction/purge.ts";
import type { Overlaps } from "../../storage/lsm/types.ts";
import { endOf } from "../../storage/lsm/version.ts";
import type { ReadView } from "../../storage/table/cache.ts";
import { type Entry, type TableMeta, TOMBSTONE } from "../../storage/table/types.ts";
import { admitsDeletes } from "../flow/control.ts";
import { BackgroundReader } from "./background-reader.ts";
import { randomPosition } from "./catch-up.ts";
import { tableCount, takeTables, walkOf } from "./table-walk.ts";
import { hasExpiry } from "../../raw/keys.ts";
import { meets } from "../../storage/lsm/run.ts";
import type { SpaceTurn } from "./turn.ts";
import { rawSeconds, rawTimeMs } from "../timestamps/raw-clock.ts";

/** All tables are scanned this often, for expired values too few to show in samples. */
export const FULL_SCAN_MS = 600_000;
/** In bytes of budget: starting a scan, visiting an entry, and applying its delete. */
const SEEK_COST = 64 << 10;
const ENTRY_COST = 512;
const DELETE_COST = 1536;
/** A tick of the full scan checks the summaries of so many tables. */
const TABLES_PER_TICK = 256;
/** The scan waits while a region has more unapplied entries. */
const MAX_UNAPPLIED = 256;

/** Whether the table may have an expired raw value. */
export function mayHaveExpired(turn: SpaceTurn, table: TableMeta): boolean {
  const { summary } = table;
  if (!hasRawValues(turn, table)) return false;
  return summary === undefined || hasExpired(turn, summary.expiresAtMs / 1000);
}

/** With API version 2, raw keys start with `r`. */
export const hasRawValues = ({ regionConfig: { raw } }: SpaceTurn, table: TableMeta): boolean =>
  raw.ttlEnabled &&
  table.cf === "default" &&
  (raw.apiV2 !== true || meets(table, "r" as Key, "s" as Key));

export const entryExpiry = (turn: SpaceTurn, key: Key, entry: Entry): number =>
  entry === TOMBSTONE ? 0 : expiryOf(entry, hasExpiry(turn.regionConfig.raw, key));

export const hasExpired = (turn: SpaceTurn, expiresAt: number): boolean =>
  expiresAt !== 0 && expiresAt * 1000 <= rawTimeMs(turn);

const canPropose = ({ raft, damaged }: Replica): boolean => isLeader(raft) && damaged === undefined;

/** The replica that holds `key`, if it leads its region. */
export const leaderOf = (turn: SpaceTurn, key: Key): Replica | undefined =>
  turn.replicas.overlapping(key, keyAfter(key)).find(canPropose);

/** Scans `table` next, ahead of the rest of a full scan. */
export function queueTtlScan(turn: SpaceTurn, table: TableMeta): void {
  const { ttl } = turn.space;
  if (ttl.tables[0]?.number === table.number) return;
  const tables = ttl.tables.filter(({ number }) => number !== table.number).toSpliced(1, 0, table);
  turn.space = { ...turn.space, ttl: { ...ttl, tables } };
}

/** Does one tick's work of the scan. */
export function deleteExpired(turn: SpaceTurn): void {
  if (!turn.regionConfig.raw.ttlEnabled || !admitsDeletes(turn)) return;
  let { tables, from, rest, fullScanAt } = turn.space.ttl;
  if (tables.length === 0) {
    if (rest === undefined) {
      if (turn.now.monotonicMs - fullScanAt < FULL_SCAN_MS) return;
      const levels = turn.storage.tree.version.levels.default;
      rest = walkOf(levels, randomPosition(turn, tableCount(levels)), false);
      fullScanAt = turn.now.monotonicMs;
    }
    [tables, rest] = takeTables(rest, TABLES_PER_TICK);
    tables = tables.filter((table) => mayHaveExpired(turn, table));
  }
  const reader = new BackgroundReader();
  while (tables.length > 0 && reader.hasBudget && !isWaiting(turn, "ttl", 0)) {
    reader.charge(SEEK_COST);
    const next = scanTable(turn, reader, tables[0]!, from);
    if (next === undefined) tables = tables.slice(1);
    from = next ?? EMPTY_KEY;
  }
  turn.space = { ...turn.space, ttl: { tables, from, rest, fullScanAt } };
}

/** Proposes at most one entry. Returns where to continue, or undefined if the table is done. */
function scanTable(
  turn: SpaceTurn,
  reader: BackgroundReader,
  table: TableMeta,
  from: Key,
): Key | undefined {
  const overlaps = overlapsOf(turn.storage.tree.version, table);
  const start = from > table.smallest ? from : table.smallest;
  const replica = turn.replicas.overlapping(start, endOf(table)).find(canPropose);
  if (overlaps === undefined || replica === undefined) return undefined;
  if (lastIndex(replica.raft) - replica.applied > MAX_UNAPPLIED) return start;
  const find = (view: ReadView): Expired =>
    findExpired(turn, view, reader, { table, overlaps }, replica, start);
  const read = tryRead(turn, "ttl", 0, find, { continues: true });
  if (read.type !== "value") return read.type === "pending" ? start : undefined;
  const { commands, next } = read.value;
  if (commands.length > 0)
    propose(turn, replica, [
      { data: encodeWrites(turn, replica, commands, rawSeconds(turn)), callers: [] },
    ]);
  return next;
}

interface Expired {
  readonly commands: readonly RawCommand[];
  readonly next: Key | undefined;
}

function findExpired(
  turn: SpaceTurn,
  view: ReadView,
  reader: BackgroundReader,
  { table, overlaps }: { readonly table: TableMeta; readonly overlaps: Overlaps },
  replica: Replica,
  start: Key,
): Expired {
  const { startKey, endKey } = replica.region;
  const commands: RawCommand[] = [];
  let keyBytes = 0;
  const lookups = reader.lookups(view);
  const cursor = view.stream(table, reader.ahead);
  for (cursor.seek(start > startKey ? start : startKey); cursor.valid; cursor.next()) {
    const { key, entry } = cursor;
    if (endKey !== EMPTY_KEY && key >= endKey) break;
    if (!reader.hasBudget || keyBytes >= turn.regionConfig.batchBytes) break;
    reader.charge(ENTRY_COST + key.length + (entry === TOMBSTONE ? 0 : entry.length));
    if (!hasExpired(turn, entryExpiry(turn, key, entry)) || isUnflushed(turn, key)) continue;
    if (isObsolete(overlaps, lookups, key, false)) continue;
    reader.charge(DELETE_COST);
    commands.push(deleteIfExpired(key));
    keyBytes += key.length;
  }
  return { commands, next: cursor.valid ? cursor.key : undefined };
}

/** True if the memtable has a newer entry for the key, such as the delete of an earlier scan. */
export const isUnflushed = (turn: SpaceTurn, key: Key): boolean =>
  tree.get(turn.storage.memtable.entries.default, key) !== undefined;

/** Compare-and-swap treats an expired value as absent, and leaves one that was written since. */
const deleteIfExpired = (key: Key): RawCommand => ({
  type: "compare_and_swap",
  cf: "default",
  key,
  expected: undefined,
  replacement: undefined,
  expiresAt: 0,
});
