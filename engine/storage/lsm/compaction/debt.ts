/** Compaction debt: how far compaction is behind, and the write rate that follows from it. */
import { COLUMN_FAMILIES } from "../../types.ts";
import type { TableMeta } from "../../table/types.ts";
import { LAST } from "./tiering.ts";
import { firstReaching, overlapsRun, type Run } from "../run.ts";
import { tablesAt } from "../version.ts";
import type { LsmConfig } from "../config.ts";
import type { Version } from "../types.ts";

export interface Debt {
  /** The maximum number of level 0 tables that overlap one key, over all families. */
  readonly levelZero: number;
  /** Bytes of level 0 if it is too deep, plus level 1's excess over its target. Stalls writes. */
  readonly bytes: number;
  /**
   * All pending compaction input: levels 0 and 1, plus the bytes of levels 2 to 5 beyond their
   * share of the last level.
   */
  readonly ahead: number;
}

export const NO_DEBT: Debt = { levelZero: 0, bytes: 0, ahead: 0 };

/**
 * Bounds the number of `tables` (newest first) over one key. A plain count would mislead, because
 * there may be thousands that hardly overlap.
 */
export const depthOf = (tables: readonly TableMeta[]): number => sublevelsOf(tables).length;

/**
 * The sublevels of `tables` (newest first), oldest first. As in Pebble, each table goes one row
 * above the highest that it overlaps.
 */
export function sublevelsOf(tables: readonly TableMeta[]): readonly Run[] {
  const rows: TableMeta[][] = [];
  for (let i = tables.length - 1; i >= 0; i--) {
    const table = tables[i]!;
    let row = rows.length;
    while (row > 0 && !overlapsRun(table, rows[row - 1]!)) row -= 1;
    const beside = rows[row];
    if (beside === undefined) rows.push([table]);
    else beside.splice(firstReaching(beside, table.smallest), 0, table);
  }
  return rows;
}

export function debtOf(version: Version, config: LsmConfig): Debt {
  let levelZero = 0;
  let bytes = 0;
  let ahead = 0;
  for (const cf of COLUMN_FAMILIES) {
    const newest = tablesAt(version, cf, 0);
    const depth = depthOf(newest);
    levelZero = Math.max(levelZero, depth);
    const [zero = 0, first = 0, ...lower] = version.sums[cf].map(({ dataBytes }) => dataBytes);
    if (depth > config.levelZeroTables) bytes += zero;
    bytes += Math.max(0, first - config.levelBytes);
    const last = lower[LAST - 2] ?? 0;
    const waiting = lower.reduce((sum, size) => sum + size, 0) - last;
    ahead += zero + first + Math.max(0, waiting - last / config.levelGrowth);
  }
  return { levelZero, bytes, ahead };
}

/** A compaction's rate limit: the base rate, plus the same again for each `debtBytes` pending. */
export const rateLimitOf = (debt: Debt, config: LsmConfig): number =>
  config.bytesPerSecond * (1 + Math.floor(debt.ahead / config.debtBytes));
