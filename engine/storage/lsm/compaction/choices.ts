/** What the picker can choose, and the rules that every choice must follow. */
import type { Key } from "../../../base/bytes.ts";
import type { KeyRange } from "../../../base/range.ts";
import type { TableMeta } from "../../table/types.ts";
import type { ColumnFamily } from "../../types.ts";
import { cutsFor } from "./cuts.ts";
import { LAST, deepest, hasTombstones, isBottom, rangeOf } from "./tiering.ts";
import type { Gathered } from "./tiering.ts";
import type { Pointer, Pointers } from "../manifest/edit.ts";
import { coveredAbove } from "../hidden.ts";
import type { LsmConfig } from "../config.ts";
import type { Overlaps, Version } from "../types.ts";
import { dataBytes, rangesMeet, totalBytes } from "../version.ts";
import type { Leaving, Placed } from "../version.ts";
import { needsCompression } from "../../table/compression.ts";

/** Merges tables of several levels into one run, in the lowest of those levels or below it. */
export interface Merge {
  readonly type: "merge";
  readonly cf: ColumnFamily;
  readonly fromLevel: number;
  readonly toLevel: number;
  /** Newest first. */
  readonly runs: readonly (readonly TableMeta[])[];
  /** The tables of `runs`, each with its level. */
  readonly leaving: readonly Leaving[];
  readonly hull: KeyRange;
  readonly bottom: boolean;
  readonly covered: readonly KeyRange[];
  /** Keys at which output tables must end (`cuts.ts`). */
  readonly cuts: readonly Key[];
  readonly pointers: readonly Pointer[];
  readonly purge?: Overlaps;
}

export type Choice =
  | Merge
  /** A trivial move: tables change level without being rewritten. */
  | {
      readonly type: "move";
      /** The tables with their new levels. */
      readonly tables: readonly Placed[];
      readonly leaving: readonly Leaving[];
    }
  /** Tables that newer range tombstones cover entirely. */
  | { readonly type: "drop"; readonly leaving: readonly Leaving[] };

/** All that a choice depends on. */
export interface Picking {
  readonly version: Version;
  readonly pointers: Pointers;
  /** Compactions that are running, or whose version edit is not durable yet. */
  readonly running: readonly Merge[];
  /** Tables that cannot be read. */
  readonly damaged: Pick<ReadonlySet<number>, "has" | "size"> & { keys(): Iterable<number> };
  /** There have been no writes for a while. */
  readonly isStoreIdle: boolean;
  readonly config: LsmConfig;
  readonly toPurge?: readonly TableMeta[];
  /** The ranges that will be excised. */
  readonly excised?: readonly KeyRange[];
  /** Merges with more input are skipped. Purges and moves are not limited. */
  readonly maxMergeBytes?: number;
}

export const fits = (
  { maxMergeBytes = Infinity }: Picking,
  inputs: readonly TableMeta[],
): boolean => totalBytes(inputs) <= maxMergeBytes;

/** A table is rewritten for the last level if that drops tombstones, or compresses it. */
export const mayMove = ({ config }: Picking, table: TableMeta, toLevel: number): boolean =>
  toLevel < LAST || !(hasTombstones(table) || needsCompression(table, config.codecs[LAST]!));

/** The merge of one table. */
export const rewriting = (
  { version }: Picking,
  table: TableMeta,
  level: number,
  toLevel: number,
): Merge => {
  const { cf } = table;
  const hull = rangeOf(table);
  return {
    type: "merge",
    cf,
    fromLevel: level,
    toLevel,
    runs: [[table]],
    leaving: [{ cf, level, number: table.number }],
    hull,
    bottom: toLevel === LAST,
    covered: coveredAbove(version, cf, level, hull, [table]),
    cuts: [],
    pointers: [],
  };
};

/** The merge of these inputs; undefined if they are too large or blocked. */
export function mergeOf(
  picking: Picking,
  cf: ColumnFamily,
  { runs, levels, hull }: Gathered,
  pointers: readonly Pointer[],
): Choice | undefined {
  const { version } = picking;
  const fromLevel = levels[0]!;
  const toLevel = deepest(version, cf, levels.at(-1)!, hull);
  const inputs = runs.flat();
  if (!fits(picking, inputs)) return undefined;
  if (isBlocked(picking, cf, fromLevel, toLevel, hull, inputs)) return undefined;
  const leaving = runs.flatMap((run, i) =>
    run.map(({ number }) => ({ cf, level: levels[i]!, number })),
  );
  const bottom = isBottom(version, cf, toLevel, hull);
  const covered = coveredAbove(version, cf, levels.at(-1)!, hull, inputs);
  const cuts = cutsOf(picking, cf, toLevel, hull, inputs);
  const what = { cf, fromLevel, toLevel, runs, leaving, hull, bottom, covered, cuts, pointers };
  return { type: "merge", ...what };
}

export const cutsOf = (
  { version, config }: Picking,
  cf: ColumnFamily,
  level: number,
  hull: KeyRange,
  inputs: readonly TableMeta[],
): readonly Key[] => {
  const leaving = new Set(inputs.map(({ number }) => number));
  const sizes = { bytes: dataBytes(inputs), tableBytes: config.tableBytes };
  return cutsFor(version, cf, level, hull, sizes, leaving);
};

/** Whether an input is corrupt, or a running compaction overlaps these levels and this range. */
export const isBlocked = (
  { running, damaged }: Picking,
  cf: ColumnFamily,
  fromLevel: number,
  toLevel: number,
  range: KeyRange,
  tables: readonly TableMeta[],
): boolean =>
  tables.some(({ number }) => damaged.has(number)) ||
  running.some(
    (other) =>
      other.cf === cf &&
      other.fromLevel <= toLevel &&
      fromLevel <= other.toLevel &&
      rangesMeet(other.hull, range),
  );
