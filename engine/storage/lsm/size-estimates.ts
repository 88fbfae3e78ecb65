/**
 * Size estimates of key ranges, from memtable statistics and table indexes. No entry is read.
 * Overwritten entries count until they are compacted.
 */
import { EMPTY_KEY } from "../../base/bytes.ts";
import type { Key } from "../../base/bytes.ts";
import type { KeyRange } from "../../base/range.ts";
import { estimateCounts } from "../../base/tree-estimates.ts";
import type { ReadView } from "../table/cache.ts";
import { sealedSize } from "../table/open-table.ts";
import type { TableMeta } from "../table/types.ts";
import { COLUMN_FAMILIES } from "../types.ts";
import type { ColumnFamily } from "../types.ts";
import { rangeTombstonesWithin, coverAll } from "./range-tombstones.ts";
import { firstFrom, firstReaching, meets } from "./run.ts";
import type { Run } from "./run.ts";
import type { Memtable, Stack } from "./types.ts";
import { dataSizeOf, endOf, liesWithin } from "./version.ts";

/** The size of adjacent entries of one source, all in [start, end); an empty end is no bound. */
export interface SizeEstimate {
  readonly cf: ColumnFamily;
  /** A key, or a prefix of one. */
  readonly start: Key;
  readonly end: Key;
  /** The entries' size in tables without compression; for a memtable, after its flush. */
  readonly bytes: number;
  readonly entries: number;
}

/** Approximate overhead of an entry in a memtable, compared with a table. */
const MEMORY_BYTES = 100;

/**
 * Estimates the data in `range`, in pieces of at most about `grain` bytes. The estimates of
 * adjacent ranges add up to that of their union. Tables that extend beyond the range or exceed
 * `grain` are opened. Corrupt ones are recorded in `tables` and left out.
 */
export function estimateSizes(
  stack: Stack,
  tables: ReadView,
  range: KeyRange,
  grain: number,
): readonly SizeEstimate[] {
  return COLUMN_FAMILIES.flatMap((cf) => {
    const estimates: SizeEstimate[] = [];
    for (const source of sourcesOf(stack, cf, range)) {
      if ("arena" in source) {
        estimates.push(...ofMemtable(source, cf, range, grain));
        const { start: lower, end: upper } = range;
        if (coverAll(rangeTombstonesWithin(source.rangeTombstones[cf], { lower, upper }), range))
          break;
      } else {
        estimates.push(...source.flatMap((table) => ofTable(table, tables, range, grain)));
        if (source.some(({ rangeTombstones }) => coverAll(rangeTombstones, range))) break;
      }
    }
    return estimates;
  });
}

/** Whether entries of the family may lie in `range`. Reads no table. */
export const mayHaveAny = (stack: Stack, cf: ColumnFamily, range: KeyRange): boolean =>
  [...sourcesOf(stack, cf, range)].some((source) =>
    "arena" in source
      ? ofMemtable(source, cf, range, Number.POSITIVE_INFINITY).length > 0
      : source.length > 0,
  );

/** The sources of a family, newest first; of tables only those that overlap the range. */
export function* sourcesOf(
  { memtable, layers, version }: Stack,
  cf: ColumnFamily,
  { start, end }: KeyRange,
): IterableIterator<Memtable | Run> {
  yield memtable;
  for (const layer of layers) {
    if (layer.type === "memtable") yield layer.memtable;
    else yield layer.tables.filter((table) => table.cf === cf && meets(table, start, end));
  }
  for (const [level, run] of version.levels[cf].entries()) {
    if (level === 0) {
      for (const table of run) if (meets(table, start, end)) yield [table];
    } else {
      const to = end === EMPTY_KEY ? run.length : firstFrom(run, end);
      yield run.slice(firstReaching(run, start), to);
    }
  }
}

function ofMemtable(
  { entries, bytes }: Memtable,
  cf: ColumnFamily,
  { start, end }: KeyRange,
  grain: number,
): readonly SizeEstimate[] {
  const all = entries.default.size + entries.lock.size + entries.write.size;
  const each = Math.max(1, bytes / all - MEMORY_BYTES);
  return estimateCounts(entries[cf], start, end, grain / each).map(({ key, count }, i, found) => ({
    cf,
    start: key,
    end: found[i + 1]?.key ?? end,
    bytes: count * each,
    entries: count,
  }));
}

function ofTable(
  table: TableMeta,
  tables: ReadView,
  range: KeyRange,
  grain: number,
): readonly SizeEstimate[] {
  const { cf, entries, smallest } = table;
  const size = dataSizeOf(table);
  const isWhole = liesWithin(table, range);
  if (isWhole && size <= grain)
    return [{ cf, start: smallest, end: endOf(table), bytes: size, entries }];
  const whole = tables.table(table);
  if (whole === undefined) return [];
  const each = size / whole.index.offsets.at(-1)!;
  const estimates: SizeEstimate[] = [];
  const add = (start: Key, end: Key | undefined, bytes: number): void => {
    estimates.push({
      cf,
      start,
      end: end ?? endOf(table),
      bytes,
      entries: (entries * bytes) / size,
    });
  };
  const isOpenEnded = isWhole || range.end === EMPTY_KEY;
  const first = isWhole ? 0 : whole.partitionOf(range.start);
  const last = isOpenEnded ? whole.partitionCount - 1 : whole.partitionOf(range.end);
  for (let partition = first; partition <= last; partition++) {
    const end = whole.directory && whole.index.start(partition + 1);
    const bytes = whole.directory && sealedSize(whole.index, partition) * each;
    if (
      bytes !== undefined &&
      bytes <= grain &&
      (isWhole || (partition > first && partition < last))
    ) {
      add(whole.index.start(partition)!, end, bytes);
      continue;
    }
    const index = tables.partition(whole, partition)?.index;
    if (index === undefined) continue;
    // A block counts for the range in which it starts; the first starts where the table does.
    const from = isWhole ? 0 : Math.max(0, index.find(range.start));
    const to = isOpenEnded || partition < last ? index.count : Math.max(0, index.find(range.end));
    const { offsets } = index;
    for (let at = from, next = at; at < to; at = next) {
      do next += 1;
      while (next < to && (offsets[next + 1]! - offsets[at]!) * each <= grain);
      add(index.start(at)!, index.start(next) ?? end, (offsets[next]! - offsets[at]!) * each);
    }
  }
  return estimates;
}
