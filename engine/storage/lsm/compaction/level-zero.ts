/**
 * How tables leave level 0. Those that overlap are merged into one run. But a small flush can span
 * all tables of a sorted load, so those move down on their own, and are not rewritten with it.
 */
import type { TableMeta } from "../../table/types.ts";
import type { ColumnFamily } from "../../types.ts";
import { deepest, hasTombstones, isBottom, rangeOf } from "./tiering.ts";
import { smallMergeBytes } from "../config.ts";
import { meets, overlapping } from "../run.ts";
import { dataBytes, hullOf, tablesAt, dataSizeOf } from "../version.ts";
import { type Choice, cutsOf, fits, isBlocked, mayMove, mergeOf, type Picking } from "./choices.ts";
import { sublevelsOf } from "./debt.ts";

/** A sublevel is not merged with the others if it has this many times their size. */
const LARGE_SUBLEVEL = 2;
/** Tables go straight to the last level from this fraction of a full table on. */
const LEAST_LOADED = 1 / 4;

/** Takes tables with nothing older in their range, as after a sorted load, to the last level. */
export function fromSortedLoad(picking: Picking, cf: ColumnFamily): Choice | undefined {
  const { version, config } = picking;
  // Locks are deleted soon.
  if (cf === "lock") return undefined;
  const [oldest = []] = sublevelsOf(tablesAt(version, cf, 0));
  const loaded = oldest.filter(
    (table) =>
      dataSizeOf(table) >= LEAST_LOADED * config.tableBytes &&
      !hasTombstones(table) &&
      isBottom(version, cf, 0, rangeOf(table)),
  );
  if (dataBytes(loaded) <= smallMergeBytes(config)) return undefined;
  // A table that cannot be moved is compressed on its way.
  return moves(picking, loaded) ?? intoLevelOne(picking, cf, loaded.slice(0, 1));
}

/** Picks the oldest available level 0 table, with all that it overlaps transitively. */
export function fromLevelZero(picking: Picking, cf: ColumnFamily): Choice | undefined {
  const newest = tablesAt(picking.version, cf, 0);
  const seen = new Set<number>();
  for (const seed of newest.toReversed()) {
    if (seen.has(seed.number)) continue;
    let group = connected(newest, seed);
    for (const { number } of group) seen.add(number);
    const narrowed = aroundLargeSublevel(picking, cf, group);
    if (narrowed !== undefined) return narrowed;
    // The oldest tables of a group can go down without the newer ones.
    while (group.length > 1 && !fits(picking, group)) group = group.slice(1);
    const choice = intoLevelOne(picking, cf, group);
    if (choice !== undefined) return choice;
  }
  return undefined;
}

/** If one sublevel is most of the group, merges those below it first, and then moves it. */
function aroundLargeSublevel(
  picking: Picking,
  cf: ColumnFamily,
  group: readonly TableMeta[],
): Choice | undefined {
  const total = dataBytes(group);
  if (total <= smallMergeBytes(picking.config)) return undefined;
  const sublevels = sublevelsOf(group);
  const at = sublevels.findIndex(
    (run) => dataBytes(run) >= LARGE_SUBLEVEL * (total - dataBytes(run)),
  );
  if (at < 0) return undefined;
  if (at === 0) return moves(picking, sublevels[0]!);
  const below = new Set(sublevels.slice(0, at).flat());
  return intoLevelOne(
    picking,
    cf,
    group.filter((table) => below.has(table)),
  );
}

/** The trivial moves that are possible for disjoint tables with nothing older in level 0. */
function moves(picking: Picking, oldest: readonly TableMeta[]): Choice | undefined {
  const tables = oldest.flatMap((table) => {
    const { cf } = table;
    const range = rangeOf(table);
    const level = deepest(picking.version, cf, 0, range);
    if (level === 0 || isBlocked(picking, cf, 0, level, range, [table])) return [];
    // Rewrite a table that spans a cut. Moving it would tie the ranges on both sides together.
    const isWide = cutsOf(picking, cf, level, range, [table]).length > 0;
    return !isWide && mayMove(picking, table, level) ? [{ level, table }] : [];
  });
  const leaving = tables.map(({ table: { cf, number } }) => ({ cf, level: 0, number }));
  return tables.length === 0 ? undefined : { type: "move", tables, leaving };
}

/** The tables that overlap `seed` transitively, in their original order (newest first). */
function connected(tables: readonly TableMeta[], seed: TableMeta): readonly TableMeta[] {
  let group: readonly TableMeta[] = [seed];
  for (;;) {
    const { start, end } = hullOf(group);
    const grown = tables.filter((table) => meets(table, start, end));
    if (grown.length === group.length) return grown;
    group = grown;
  }
}

/** Merges level 0 tables with those that they overlap in level 1, or lower if there are none. */
function intoLevelOne(
  picking: Picking,
  cf: ColumnFamily,
  upper: readonly TableMeta[],
): Choice | undefined {
  const { version } = picking;
  const hull = hullOf(upper);
  const lower = overlapping(tablesAt(version, cf, 1), hull);
  const move = upper.length === 1 ? moves(picking, upper) : undefined;
  if (move !== undefined) return move;
  const runs = upper.map((one) => [one]);
  const levels = upper.map(() => 0);
  const gathered =
    lower.length === 0
      ? { runs, levels, hull }
      : { runs: [...runs, lower], levels: [...levels, 1], hull: hullOf([...upper, ...lower]) };
  return mergeOf(picking, cf, gathered, []);
}
