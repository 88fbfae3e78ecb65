/**
 * Finds tables with much obsolete or expired data by looking up samples of their entries in the
 * tables around them. Such tables are marked for a purge, or queued for the TTL scan.
 */
import { idKey } from "../../base/big-endian.ts";
import * as tree from "../../base/tree.ts";
import { isWaiting, tryRead } from "../../region/try-read.ts";
import { isObsolete, overlapsOf } from "../../storage/lsm/compaction/purge.ts";
import type { Overlaps } from "../../storage/lsm/types.ts";
import { readSample, sampleCount } from "../../storage/table/sampling.ts";
import type { Entry, TableMeta } from "../../storage/table/types.ts";
import { COLUMN_FAMILIES } from "../../storage/types.ts";
import { stepDisk } from "../disk/io.ts";
import { BackgroundReader, SAMPLE_COST } from "./background-reader.ts";
import { isCatchingUp, randomPosition } from "./catch-up.ts";
import { tableCount, takeTables, walkOf } from "./table-walk.ts";
import type { Tally } from "./state.ts";
import {
  entryExpiry,
  hasExpired,
  isUnflushed,
  leaderOf,
  hasRawValues,
  mayHaveExpired,
  queueTtlScan,
} from "./ttl.ts";
import type { Key } from "../../base/bytes.ts";
import type { SpaceTurn } from "./turn.ts";

/** A table is purged when this share of its bytes or of its entries is obsolete. */
const OBSOLETE_SHARE = 1 / 4;
/** A check examines at most so many tables, less those that still wait for their purge. */
const TABLES_PER_CHECK = 256;
/** The cost of locating a table, in bytes of budget. */
const TABLE_COST = 8 << 10;

const EMPTY_TALLY: Tally = { checked: 0, obsolete: 0, expired: 0, obsoleteEntries: 0 };

/** Starts a pass over the next tables, unless one is running or it would repeat the last walk. */
export function startSampling(turn: SpaceTurn): void {
  if (turn.space.pass !== undefined) return;
  if (turn.space.unsampled === undefined) startWalk(turn);
  const { space } = turn;
  if (space.unsampled === undefined) return;
  const limit = Math.max(1, TABLES_PER_CHECK - turn.storage.tree.toPurge.length);
  const [tables, unsampled] = takeTables(space.unsampled, limit);
  const samples = tree.edit(space.samples);
  for (const { number } of tables) {
    const known = tree.get(space.earlierSamples, idKey(number));
    if (known !== undefined) samples.set(idKey(number), known);
  }
  turn.space = {
    ...space,
    pass: { tables, at: 0, tally: EMPTY_TALLY },
    unsampled,
    samples: samples.done(),
    earlierSamples: unsampled === undefined ? tree.empty() : space.earlierSamples,
  };
}

function startWalk(turn: SpaceTurn): void {
  const { space } = turn;
  const { version } = turn.storage.tree;
  if (space.sampled === version && !turn.regionConfig.raw.ttlEnabled) return;
  const levels = COLUMN_FAMILIES.flatMap((cf) => version.levels[cf]);
  const first = isCatchingUp(turn) ? randomPosition(turn, tableCount(levels)) : 0;
  turn.space = {
    ...space,
    // Oldest first: a tombstone becomes obsolete when the value below it has been purged.
    unsampled: walkOf(levels, first, true),
    sampled: version,
    samples: tree.empty(),
    earlierSamples: space.samples,
  };
}

/** Does one tick's work of the pass. */
export function continueSampling(turn: SpaceTurn): void {
  const { pass } = turn.space;
  if (pass === undefined || isWaiting(turn, "sampling", 0)) return;
  const { tables } = pass;
  const reader = new BackgroundReader();
  let { at, tally } = pass;
  for (; at < tables.length && reader.hasBudget; at++, tally = EMPTY_TALLY) {
    const table = tables[at]!;
    reader.charge(TABLE_COST);
    const overlaps = overlapsOf(turn.storage.tree.version, table);
    if (overlaps === undefined) continue;
    if (table.entries === 0) {
      // The table holds only range tombstones, which are obsolete if no older table overlaps it.
      if (overlaps.older.length === 0) stepDisk(turn, { type: "purge", table });
      continue;
    }
    if (overlaps.newer.length + table.tombstones === 0 && !mayHaveExpired(turn, table)) continue;
    const counted = checkSamples(turn, reader, table, overlaps, tally);
    if (counted === undefined) continue;
    tally = counted;
    if (tally.checked < sampleCount(table)) break;
    markTable(turn, table, tally);
  }
  turn.space = { ...turn.space, pass: at < tables.length ? { tables, at, tally } : undefined };
}

/**
 * Continues `tally` while the budget lasts and no read waits; undefined if a sample is unreadable.
 */
function checkSamples(
  turn: SpaceTurn,
  reader: BackgroundReader,
  table: TableMeta,
  overlaps: Overlaps,
  tally: Tally,
): Tally | undefined {
  const id = idKey(table.number);
  const count = sampleCount(table);
  const samples = [...(tree.get(turn.space.samples, id) ?? [])];
  const expiryOf = (entry: Entry, key: Key): number =>
    hasRawValues(turn, table) ? entryExpiry(turn, key, entry) : 0;
  let { checked, obsolete, expired, obsoleteEntries } = tally;
  for (; checked < count && reader.hasBudget; checked++) {
    if (checked === samples.length) {
      const read = tryRead(turn, "sampling", 0, (view) =>
        readSample(view, reader.sampleAhead, table, checked, expiryOf),
      );
      if (read.type === "pending") break;
      if (read.type === "corrupt" || read.value === undefined) return undefined;
      reader.charge(SAMPLE_COST + read.value.bytes);
      samples.push(read.value);
    }
    const sample = samples[checked]!;
    const found = tryRead(turn, "sampling", 0, (view) =>
      isObsolete(overlaps, reader.lookups(view), sample.key, sample.isTombstone),
    );
    if (found.type === "pending") break;
    if (found.type === "corrupt") return undefined;
    if (found.value) {
      obsolete += 1;
      obsoleteEntries += table.size / count / sample.bytes;
    } else if (hasExpired(turn, sample.expiresAt) && leaderOf(turn, sample.key) !== undefined) {
      if (!isUnflushed(turn, sample.key)) expired += 1;
    }
  }
  turn.space = { ...turn.space, samples: tree.set(turn.space.samples, id, samples) };
  return { checked, obsolete, expired, obsoleteEntries };
}

function markTable(turn: SpaceTurn, table: TableMeta, tally: Tally): void {
  if (tally.expired > 0) queueTtlScan(turn, table);
  const share = Math.max(tally.obsolete / tally.checked, tally.obsoleteEntries / table.entries);
  if (share < OBSOLETE_SHARE) return;
  stepDisk(turn, { type: "purge", table });
  // The purge may fail and leave the version as it is. The next walk then marks the table again.
  turn.space = { ...turn.space, sampled: undefined };
}
