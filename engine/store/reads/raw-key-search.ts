/** Searches for raw keys without reading the tables that hold only transactional data. */
import { EMPTY_KEY } from "../../base/bytes.ts";
import { isEncodedKey } from "../../base/memcomparable.ts";
import type { KeyRange } from "../../base/range.ts";
import { estimateCounts } from "../../base/tree-estimates.ts";
import * as tree from "../../base/tree.ts";
import { columnFamily } from "../../raw/request.ts";
import { meets, overlapping } from "../../storage/lsm/run.ts";
import { sourcesOf } from "../../storage/lsm/size-estimates.ts";
import type { Stack } from "../../storage/lsm/types.ts";
import { versionOf } from "../../storage/lsm/version.ts";
import type { TableMeta } from "../../storage/table/types.ts";
import type { ColumnFamily } from "../../storage/types.ts";
import type { ReadTask } from "./task.ts";

type Read = Pick<ReadTask, "call" | "snapshot">;

/** `hasRawKeys` looks at about so many keys of a memtable. */
const PROBES = 64;

const tablesIn = (stack: Stack, cf: ColumnFamily, range: KeyRange): (readonly TableMeta[])[] =>
  stack.version.levels[cf].map((run, level) =>
    level === 0
      ? run.filter((table) => meets(table, range.start, range.end))
      : overlapping(run, range),
  );

/**
 * Leaves out the tables of `cf` whose entries all have the form of a transaction's. Without write
 * records in the range, such keys in `default` may well be raw, so their tables stay.
 */
export function withRawTables(stack: Stack, cf: ColumnFamily, range: KeyRange): Stack {
  if (cf === "default" && tablesIn(stack, "write", range).flat().length === 0) return stack;
  const tables = tablesIn(stack, cf, range).map((run) =>
    run.filter(({ summary }) => summary?.hasRawKeys ?? true),
  );
  return { ...stack, version: versionOf({ ...stack.version.levels, [cf]: tables }) };
}

/**
 * A `RawScan` with `skip_transactional` asks whether there are raw keys. It reads only the
 * memtables if no table has any. Any other read is returned as it is.
 */
export function forRawKeySearch(read: Read): Read {
  const { call, snapshot } = read;
  if (call.method !== "RawScan" || !call.request.skipTransactional) return read;
  const cf = columnFamily(call.request.cf) ?? "default";
  const stack = withRawTables(snapshot.stack, cf, snapshot.bounds);
  const hasTables = stack.version.levels[cf].some((run) => run.length > 0);
  return hasTables ? read : { call, snapshot: { ...snapshot, stack } };
}

/** Whether `default` seems to have raw keys. A few among a memtable's long values may be missed. */
export function hasRawKeys(stack: Stack): boolean {
  return [...sourcesOf(stack, "default", { start: EMPTY_KEY, end: EMPTY_KEY })].some((source) => {
    if (!("arena" in source)) return source.some(({ summary }) => summary?.hasRawKeys ?? true);
    const entries = source.entries.default;
    return estimateCounts(entries, EMPTY_KEY, EMPTY_KEY, entries.size / PROBES).some(({ key }) => {
      const cursor = tree.seek(entries, key);
      return cursor.valid && !isEncodedKey(cursor.key);
    });
  });
}
