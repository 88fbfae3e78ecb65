/** Text tables: numbers are aligned right, and text left. */
import { tableLines } from "../../../engine/base/text-table.ts";

/** The rows under their headings. All rows have as many cells as there are headings. */
export function formatTable(
  headings: readonly string[],
  rows: readonly (readonly (string | number)[])[],
): string {
  const cells = rows.map((row) => row.map(cellText));
  const numeric = headings.map((_, i) => rows.every((row) => typeof row[i] === "number"));
  return `${tableLines(headings, cells, { isRight: (i) => numeric[i]! }).join("\n")}\n`;
}

/** Whole numbers in groups of three digits, others with one decimal. */
export function formatNumber(value: number): string {
  if (!Number.isInteger(value)) return value.toFixed(1);
  return String(value).replace(/\B(?=(\d{3})+$)/g, ",");
}

const cellText = (cell: string | number): string =>
  typeof cell === "number" ? formatNumber(cell) : cell;
