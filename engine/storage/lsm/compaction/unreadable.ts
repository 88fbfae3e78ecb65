/**
 * Compaction around tables that cannot be read. Such a table may hold the only copy of its keys, so
 * it is kept, and nothing newer can pass it. But a move reads nothing. So the runs below it are
 * merged and it moves down, which leaves the levels above it to newer data.
 */
import type { TableMeta } from "../../table/types.ts";
import { COLUMN_FAMILIES } from "../../types.ts";
import { meets, overlapping } from "../run.ts";
import { tableNumbered, tablesAt } from "../version.ts";
import { type Choice, isBlocked, mayMove, mergeOf, type Picking } from "./choices.ts";
import { overlapsOf } from "./purge.ts";
import { deepest, gatherAll, gatherDue, LAST, rangeOf } from "./tiering.ts";

/** The next step that lowers an unreadable table, or a table of level 1 that waits above one. */
export function aroundUnreadable(picking: Picking): Choice | undefined {
  const { version, damaged } = picking;
  if (damaged.size === 0) return undefined;
  const waiting = COLUMN_FAMILIES.flatMap((cf) => tablesAt(version, cf, 1));
  const candidates = waiting.map((table) => ({ table, level: 1 }));
  for (const number of damaged.keys()) {
    const table = tableNumbered(version, number);
    if (table !== undefined) candidates.push({ table, level: overlapsOf(version, table)!.level });
  }
  const seen = new Set<TableMeta>();
  for (const { table, level } of candidates.sort((a, b) => a.level - b.level)) {
    const choice = lowering(picking, table, level, seen);
    if (choice !== undefined) return choice;
  }
  return undefined;
}

/** Takes `table` out of its level, or else one of the tables that are in its way. */
function lowering(
  picking: Picking,
  table: TableMeta,
  level: number,
  seen: Set<TableMeta>,
): Choice | undefined {
  if (level === LAST || seen.has(table)) return undefined;
  seen.add(table);
  const { version } = picking;
  const range = rangeOf(table);
  if (level === 0) {
    const oldest = tablesAt(version, table.cf, 0).findLast((one) =>
      meets(one, range.start, range.end),
    )!;
    if (oldest !== table) return lowering(picking, oldest, 0, seen);
  }
  const below = overlapping(tablesAt(version, table.cf, level + 1), range);
  if (below.length === 0) return moving(picking, table, level);
  let choice = merging(picking, table, level);
  for (const other of below) choice ??= lowering(picking, other, level + 1, seen);
  return choice;
}

function moving(picking: Picking, table: TableMeta, level: number): Choice | undefined {
  const { cf, number } = table;
  const range = rangeOf(table);
  const free = deepest(picking.version, cf, level, range);
  const toLevel = mayMove(picking, table, free) ? free : LAST - 1;
  if (toLevel === level || isBlocked(picking, cf, level, toLevel, range, [])) return undefined;
  return { type: "move", tables: [{ level: toLevel, table }], leaving: [{ cf, level, number }] };
}

/** Merges `table` with runs that lie above the next unreadable table. */
function merging(picking: Picking, table: TableMeta, level: number): Choice | undefined {
  const { version, damaged, config } = picking;
  const { runs, levels } = gatherAll(version, table.cf, level, table);
  const floor = levels[runs.findIndex((run) => run.some(({ number }) => damaged.has(number)))];
  const gathered = gatherDue(version, table.cf, level, table, config, floor);
  return gathered.runs.length > 1 ? mergeOf(picking, table.cf, gathered, []) : undefined;
}
