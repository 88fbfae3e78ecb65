/**
 * Chooses the sources whose keys a sweep must examine. A key has garbage only if it has two
 * versions at or below the safe point, or one that is no live put. So the sweep can leave out the
 * memtables and tables that have only later versions, and disjoint tables without garbage of their
 * own: if a key of those has garbage, another source has that key too.
 *
 * Where garbage may wait (`estimate.ts`), it leaves out all tables in which nothing has expired,
 * except those with many deleted keys or hot rows.
 */
import { highWord } from "../../base/big-endian.ts";
import { prefixEnd } from "../../base/bytes.ts";
import { highestSafePoint } from "../../base/keyspace.ts";
import type { KeyRange } from "../../base/range.ts";
import { earlierExpiry, isExpiredAt } from "../../mvcc/expiry.ts";
import { keyOfVersion } from "../../mvcc/keys.ts";
import { emptyMemtable, keepsKeys, MANY_ENTRIES } from "../../storage/lsm/memtable/memtable.ts";
import { firstReaching, isFree, meets, overlapping } from "../../storage/lsm/run.ts";
import type { Memtable, Stack } from "../../storage/lsm/types.ts";
import { versionOf } from "../../storage/lsm/version.ts";
import type { TableMeta, TableSummary } from "../../storage/table/types.ts";
import type { GcRound } from "./state.ts";

export interface Candidates {
  /** The stack without the sources that are left out. */
  readonly stack: Stack;
  readonly leftOut: number;
  /** Whether a source that is left out has versions above the safe point. */
  readonly newer: boolean;
  /** The earliest expiry in those tables; 0 if nothing expires. */
  readonly expiresAtMs: number;
}

export function candidatesIn(
  stack: Stack,
  range: KeyRange,
  points: Pick<GcRound, "safePoint" | "keyspaces">,
  manyEntries: number = MANY_ENTRIES,
  mayWait: boolean = false,
  urgentTables: readonly number[] = [],
): Candidates {
  const highest = highestSafePoint(points);
  const levels = stack.version.levels.write.map((run, level) =>
    level === 0
      ? run.filter((table) => meets(table, range.start, range.end))
      : overlapping(run, range),
  );
  const canWait = ({ number, summary }: TableMeta): boolean =>
    summary !== undefined && !isExpiredAt(summary, highest) && !urgentTables.includes(number);
  const allWait = mayWait && levels.every((run) => run.every(canWait));
  const clean: TableMeta[] = [];
  const summaries: TableSummary[] = [];
  const leavesOut = (table: TableMeta): boolean => {
    const { summary } = table;
    // A range tombstone must go on hiding what lies below it, which may be corrupt.
    if (summary === undefined || (table.rangeTombstones.length > 0 && !allWait)) return false;
    if (mayWait) {
      if (!canWait(table)) return false;
    } else if (summary.oldestTs <= highest) {
      if (summary.garbageTs <= highest || isExpiredAt(summary, highest)) return false;
      if (!isFree(clean, userKeysOf(table))) return false;
      clean.splice(firstReaching(clean, table.smallest), 0, table);
    }
    summaries.push(summary);
    return true;
  };
  // The oldest runs are the largest, so they are tried first.
  const write = levels
    .toReversed()
    .map((run) => run.filter((table) => !leavesOut(table)))
    .toReversed();
  const safePoints = [points.safePoint, ...points.keyspaces.values()];
  const isLater = (memtable: Memtable): boolean =>
    memtable.entries.write.size >= manyEntries && hasOnlyLater(memtable, highest);
  const memtable = isLater(stack.memtable) ? emptyMemtable() : stack.memtable;
  const layers = stack.layers.filter(
    (layer) => layer.type !== "memtable" || !isLater(layer.memtable),
  );
  const memtables = Number(memtable !== stack.memtable) + stack.layers.length - layers.length;
  return {
    stack: { memtable, layers, version: versionOf({ write }) },
    leftOut: summaries.length + memtables,
    newer:
      memtables > 0 ||
      summaries.some(({ newestTs }) => safePoints.some((point) => newestTs > point)),
    expiresAtMs: summaries.reduce((first, one) => earlierExpiry(first, one.expiresAtMs), 0),
  };
}

/** True for a memtable that hides nothing, and has only versions above `safePoint`. */
const hasOnlyLater = (memtable: Memtable, safePoint: bigint): boolean =>
  !memtable.hasDeletes &&
  keepsKeys(memtable, "write") &&
  memtable.newest.oldestHigh > highWord(safePoint);

/** A range with all versions of the table's keys. */
const userKeysOf = ({ smallest, largest }: TableMeta): KeyRange => ({
  start: keyOfVersion(smallest),
  end: prefixEnd(keyOfVersion(largest)),
});
