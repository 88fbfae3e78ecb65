/** Scores the levels that are due for a compaction. */
import { COLUMN_FAMILIES, type ColumnFamily } from "../../types.ts";
import { dataSizeOf, tablesAt } from "../version.ts";
import { depthOf } from "./debt.ts";
import { idleLevels, LAST } from "./tiering.ts";
import type { Picking } from "./choices.ts";

/** The depth at which an idle store compacts a small level 0. */
const IDLE_DEPTH = 2;
/**
 * A level 0 of this many times its due depth stalls all writes. It goes first if it is quick to
 * merge, at most so many `levelBytes`: another family's backlog could keep it waiting for minutes.
 */
const [STALLING_DEPTHS, QUICK_MERGE] = [3, 4];

interface Due {
  readonly cf: ColumnFamily;
  readonly level: number;
  readonly score: number;
  /** Whether the compaction includes every level down to the last. */
  readonly all: boolean;
}

/** The levels that are at or over their limits, highest score first. */
export function dueLevels(picking: Picking, busy: ReadonlySet<number>): readonly Due[] {
  const { version, config, isStoreIdle } = picking;
  const due: Due[] = [];
  for (const cf of COLUMN_FAMILIES) {
    const bytes = idleBytes(picking, cf);
    const [newest = 0, first = 0] = bytes;
    if (newest > 0) {
      const idle = tablesAt(version, cf, 0).filter(({ number }) => !busy.has(number));
      const isEager = isStoreIdle && idleLevels(version, cf, config) > 1;
      const count = depthOf(idle) / (isEager ? IDLE_DEPTH : config.levelZeroTables);
      const isUrgent =
        count >= STALLING_DEPTHS && newest + first <= QUICK_MERGE * config.levelBytes;
      const score = isUrgent ? Number.MAX_VALUE : Math.max(newest / config.levelBytes, count);
      if (score >= 1) due.push({ cf, level: 0, score, all: false });
    }
    if (first > 0) due.push({ cf, level: 1, score: 1 + first / config.levelBytes, all: false });
    const last = bytes[LAST] ?? 0;
    const waiting = bytes.slice(1, LAST);
    const level = 1 + waiting.findIndex((size) => size > 0);
    const score = (config.levelGrowth * waiting.reduce((sum, size) => sum + size, 0)) / last;
    if (level > 0 && last > 0 && score >= 1) due.push({ cf, level, score, all: true });
  }
  // The sort is stable, so ties are broken deterministically.
  return due.sort((a, b) => b.score - a.score);
}

/** For each level, the bytes that no running compaction has as input. */
function idleBytes({ version, running }: Picking, cf: ColumnFamily): readonly number[] {
  const sizes: number[] = version.sums[cf].map((sum) => sum.dataBytes);
  for (const { runs, leaving } of running.filter((merge) => merge.cf === cf)) {
    for (const [i, table] of runs.flat().entries()) sizes[leaving[i]!.level]! -= dataSizeOf(table);
  }
  return sizes;
}
