/**
 * Chooses extra boundaries for a compaction's output tables, at the smallest keys of the tables in
 * the deepest overlapping level. A later compaction can then merge one piece of the run with the
 * tables below it, without its neighbours. Cuts are spaced so that no piece is tiny.
 */
import type { Key } from "../../../base/bytes.ts";
import type { KeyRange } from "../../../base/range.ts";
import type { ColumnFamily } from "../../types.ts";
import { LAST } from "./tiering.ts";
import { isFree, overlapping, tableOf, thinned } from "../run.ts";
import type { Version } from "../types.ts";
import { dataBytes, dataSizeOf, tablesAt } from "../version.ts";

/** The minimum size of a piece, as a fraction of a full table. */
const LEAST_FRACTION = 1 / 8;
/** In a long run, this many tables are examined for each piece, and at least `LEAST_EXAMINED`. */
const [EXAMINED_PER_PIECE, LEAST_EXAMINED] = [16, 512];

/** The cuts for an output of about `bytes` in `hull` at `level`. `leaving` are the input tables. */
export function cutsFor(
  version: Version,
  cf: ColumnFamily,
  level: number,
  hull: KeyRange,
  { bytes, tableBytes }: { readonly bytes: number; readonly tableBytes: number },
  leaving: ReadonlySet<number>,
): readonly Key[] {
  let under = LAST;
  while (under > level && isFree(tablesAt(version, cf, under), hull)) under -= 1;
  if (under <= level) return [];
  const all = overlapping(tablesAt(version, cf, under), hull);
  const pieces = Math.ceil(bytes / tableBytes / LEAST_FRACTION);
  const run = thinned(all, Math.max(LEAST_EXAMINED, EXAMINED_PER_PIECE * pieces));
  const share = bytes / dataBytes(run);
  const spacing = Math.max(tableBytes, (tableBytes * LEAST_FRACTION) / share);
  const isShared = (key: Key): boolean => {
    for (let above = 1; above < under; above++) {
      const other = tableOf(tablesAt(version, cf, above), key);
      if (other !== undefined && other.smallest !== key && !leaving.has(other.number)) return false;
    }
    return true;
  };
  const cuts: Key[] = [];
  let since = 0;
  for (const table of run) {
    const { smallest } = table;
    // Prefer a cut that no table of another level straddles. Force one at twice the spacing.
    if (since >= 2 * spacing || (since >= spacing && isShared(smallest))) {
      cuts.push(smallest);
      since = 0;
    }
    since += dataSizeOf(table);
  }
  return cuts;
}
