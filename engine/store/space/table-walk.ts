/** A walk over the tables of some levels that takes many ticks. Starting one lists no tables. */
import type { TableMeta } from "../../storage/table/types.ts";

type Levels = readonly (readonly TableMeta[])[];

export interface TableWalk {
  readonly levels: Levels;
  /** The number of their tables. */
  readonly count: number;
  readonly isBackward: boolean;
  /** The position at which it began. It wraps around to visit the tables before that. */
  readonly first: number;
  readonly visited: number;
}

export const tableCount = (levels: Levels): number =>
  levels.reduce((sum, { length }) => sum + length, 0);

export const walkOf = (levels: Levels, first: number, isBackward: boolean): TableWalk => ({
  levels,
  count: tableCount(levels),
  isBackward,
  first,
  visited: 0,
});

/** The next `limit` tables, and the walk after them; undefined at its end. */
export function takeTables(
  walk: TableWalk,
  limit: number,
): [readonly TableMeta[], TableWalk | undefined] {
  const { levels, count, isBackward, first } = walk;
  const visited = Math.min(count, walk.visited + limit);
  const tables: TableMeta[] = [];
  for (let i = walk.visited; i < visited; i++) {
    const position = (first + i) % count;
    let at = isBackward ? count - 1 - position : position;
    let level = 0;
    while (at >= levels[level]!.length) at -= levels[level++]!.length;
    tables.push(levels[level]![at]!);
  }
  return [tables, visited < count ? { ...walk, visited } : undefined];
}
