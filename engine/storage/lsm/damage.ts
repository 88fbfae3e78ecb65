/** Finds the tables of a stack, and the damage in them that a read can reach. */
import { type KeyRange, within } from "../../base/range.ts";
import type { DiskReader } from "../disk.ts";
import type { TableDamage, TableMeta } from "../table/types.ts";
import { verifyTable } from "../table/verify.ts";
import { tablesIn } from "./compaction/excise.ts";
import { isExposed } from "./exposure.ts";
import { meets } from "./run.ts";
import type { Stack } from "./types.ts";
import { rangesMeet, tableNumbered } from "./version.ts";

const ingestedTables = ({ layers }: Stack): readonly TableMeta[] =>
  layers.flatMap((layer) => (layer.type === "ingested" ? layer.tables : []));

export const findTable = (stack: Stack, number: number): TableMeta | undefined =>
  tableNumbered(stack.version, number) ??
  ingestedTables(stack).find((table) => table.number === number);

export const tablesMeeting = (stack: Stack, range: KeyRange): readonly TableMeta[] => [
  ...ingestedTables(stack).filter((table) => meets(table, range.start, range.end)),
  ...tablesIn(stack.version, range).map(({ table }) => table),
];

/** Reads every table that overlaps `range`. The results lie within `range`. */
export const damageIn = (stack: Stack, disk: DiskReader, range: KeyRange): readonly TableDamage[] =>
  tablesMeeting(stack, range)
    .flatMap((table) => verifyTable(disk, table))
    .filter((damage) => rangesMeet(damage, range))
    .map((damage) => ({ ...damage, ...within(damage, range) }))
    .filter((damage) => isExposed(stack, damage, damage));
