/**
 * Replaces index entries by their rows. Entries whose row this request may not read, or finds
 * locked, go back to TiDB, which looks them up itself.
 */
import { readKey } from "../../mvcc/read/point.ts";
import { MvccReader } from "../../mvcc/read/reader.ts";
import type { TableScan } from "../../protocol/gen/tipb.ts";
import { stackView } from "../../storage/lsm/reading/view.ts";
import { LOOKUP_WORK } from "../../storage/read-budget.ts";
import { rowKey } from "../codec/table-keys.ts";
import type { Environment } from "../handler.ts";
import { Pairs } from "../../mvcc/read/pairs.ts";
import { unlessMissed } from "../scan/attempt.ts";
import type { Executor } from "./batch.ts";
import { ENCODED_HANDLE } from "./index-scan.ts";
import type { Output } from "./output.ts";
import type { Scope } from "./scope.ts";
import { readOptionsOf, TableRows } from "./table-scan.ts";

const MAX_BATCH_BYTES = 4 << 20;

export function indexLookup(
  { types, context, meter }: Scope,
  table: TableScan,
  environment: Environment,
  unresolved: Output,
): Executor {
  const { stack, tables, snapshot, mayLookUp, attempt } = environment;
  environment.protectLookups();
  const pairs = new Pairs();
  const found = new TableRows(pairs, table.columns, table.primaryColumnIds, context);
  const reader = new MvccReader(stackView(stack, tables));
  const options = readOptionsOf(table.columns);
  const handleAt = types.indexOf(ENCODED_HANDLE);

  function lookUp(handle: string): boolean {
    const key = rowKey(table.tableId, handle);
    if (pairs.valueBytes >= MAX_BATCH_BYTES || !mayLookUp(key)) return false;
    meter.work += 4 * LOOKUP_WORK;
    const row = readKey(reader, snapshot, key, options);
    if (!row.ok || row.value === undefined || reader.damage !== undefined) return false;
    pairs.keys.text(key);
    pairs.commitTimestamps[pairs.count] = row.value.commitTs;
    pairs.add(row.value.value, 0, row.value.value.length);
    return true;
  }

  return {
    types: found.types,
    *push(batch) {
      pairs.clear();
      if (handleAt >= 0) {
        batch.load([handleAt]);
        const handles = batch.columns[handleAt] as readonly string[];
        const inOrder = batch.rows
          .slice(0, batch.count)
          .sort((a, b) => (handles[a]! < handles[b]! ? -1 : 1));
        const { damage } = reader;
        const lookUpAll = (): number[] => inOrder.filter((row) => !lookUp(handles[row]!));
        let left: number[] | undefined;
        while ((left = unlessMissed(attempt, lookUpAll)) === undefined) {
          pairs.clear();
          reader.damage = damage;
          yield;
        }
        left.sort((a, b) => a - b);
        for (const [i, row] of left.entries()) batch.rows[i] = row;
        batch.count = left.length;
      }
      yield* unresolved.add(batch);
      return found.batch();
    },
  };
}
