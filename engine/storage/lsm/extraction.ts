/**
 * Plans the extraction of a region for a snapshot. Its older runs are sent table by table, and only
 * the newest ones are merged (docs/design/regions.md#bulk-data).
 */
import type { KeyRange } from "../../base/range.ts";
import { COLUMN_FAMILIES, type ColumnFamily } from "../types.ts";
import { meets, overlapping, type Run } from "./run.ts";
import type { Extraction } from "./state.ts";
import type { ExtractJob, Version } from "./types.ts";
import { dataBytes, liesWithin, totalBytes } from "./version.ts";

type Family = ExtractJob["families"][number];

/** A newest run below this fraction of a table is merged, so that a snapshot has few files. */
const LEAST_FRACTION = 1 / 8;
/** A table that is not written is built in one step, and should fit one snapshot chunk. */
const UNWRITTEN_TABLE_BYTES = 768 << 10;
/** Table numbers that each run reserves beyond what its size requires. */
const SPARE_NUMBERS = 2;

export type ExtractionPlan = Pick<
  ExtractJob,
  "families" | "isUnwritten" | "tableBytes" | "numbers"
>;

export function planExtraction(
  version: Version,
  extraction: Extraction,
  fullBytes: number,
): ExtractionPlan {
  const whole = COLUMN_FAMILIES.map((cf) => ({ cf, runs: runsWithin(version, extraction, cf) }));
  const divided = whole.map((family) => divide(family, extraction.olderRuns, fullBytes));
  const copied = divided.flatMap(({ runs, older = [] }) => [
    ...runs.flat(),
    ...older.flat().filter((table) => !liesWithin(table, extraction)),
  ]);
  const isUnwritten = totalBytes(copied) > extraction.roomBytes;
  const families: readonly Family[] = isUnwritten ? whole : divided;
  const tableBytes = Math.min(fullBytes, isUnwritten ? UNWRITTEN_TABLE_BYTES : Infinity);
  let numbers = 0;
  for (const { runs, older } of families) {
    const tables = [...runs, ...(older ?? [])].flat();
    numbers += Math.ceil(dataBytes(tables) / tableBytes) + SPARE_NUMBERS;
    // Each table that is kept may end one that is written.
    if (older !== undefined) numbers += tables.length;
  }
  return { families, tableBytes, numbers, ...(isUnwritten && { isUnwritten }) };
}

function divide(family: Family, olderRuns: number, tableBytes: number): Family {
  const { cf, runs } = family;
  // Locks are few. Their table keeps the list of a snapshot's tables from being empty.
  if (cf === "lock" || olderRuns === 0) return family;
  let merged = Math.max(0, runs.length - olderRuns);
  while (merged < runs.length && dataBytes(runs[merged]!) < LEAST_FRACTION * tableBytes)
    merged += 1;
  return { cf, runs: runs.slice(0, merged), older: runs.slice(merged) };
}

/** Newest first. */
function runsWithin(version: Version, { start, end }: KeyRange, cf: ColumnFamily): readonly Run[] {
  return version.levels[cf].flatMap((run, level) => {
    const tables =
      level === 0
        ? run.filter((table) => meets(table, start, end))
        : overlapping(run, { start, end });
    if (tables.length === 0) return [];
    return level === 0 ? tables.map((table) => [table]) : [tables];
  });
}
