/** Medians, and tables of results. */
import { tableLines } from "../engine/base/text-table.ts";

export function median(values: readonly number[]): number {
  const sorted = [...values].sort((a, b) => a - b);
  const middle = sorted.length >>> 1;
  if (sorted.length % 2 === 1) return sorted[middle]!;
  return sorted.length === 0 ? Number.NaN : (sorted[middle - 1]! + sorted[middle]!) / 2;
}

/** Prints columns as wide as their widest cell: the first to the left, the others to the right. */
export function printTable(header: readonly string[], rows: readonly (readonly string[])[]): void {
  console.log(tableLines(header, rows, { isRight: (i) => i > 0 }).join("\n"));
}

/** Two significant digits. A missing figure leaves its cell empty. */
export const rounded = (value: number): string =>
  Number.isNaN(value) ? "" : value.toLocaleString("en-US", { maximumSignificantDigits: 2 });

/** The first `textColumns` are aligned left. */
export function markdownTable(
  headings: readonly string[],
  textColumns: number,
  rows: readonly string[][],
): string {
  const rule = headings.map((_, i) => (i < textColumns ? "---" : "---:"));
  return [headings, rule, ...rows].map((cells) => `| ${cells.join(" | ")} |`).join("\n");
}

/** Standard output has only the tables. */
export const progress = (text: string): void =>
  console.error(`${process.uptime().toFixed(0).padStart(4)} s  ${text}`);
