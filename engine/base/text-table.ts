/** Aligns the cells of a table in columns, for all commands that print one. */

export interface TableLayout {
  /** Whether the column with this index is aligned right. By default none is. */
  readonly isRight?: (column: number) => boolean;
  /** A longer cell is printed whole, but does not widen its column. */
  readonly maxWidth?: number;
}

/** One line for the headings, and one for each row. No row has more cells than headings. */
export function tableLines(
  headings: readonly string[],
  rows: readonly (readonly string[])[],
  { isRight = () => false, maxWidth = Infinity }: TableLayout = {},
): string[] {
  const widths = headings.map((heading, i) =>
    rows
      .map((row) => row[i]?.length ?? 0)
      .reduce((width, size) => (size > maxWidth ? width : Math.max(width, size)), heading.length),
  );
  return [headings, ...rows].map((row) =>
    row
      .map((cell, i) => (isRight(i) ? cell.padStart(widths[i]!) : cell.padEnd(widths[i]!)))
      .join("  ")
      .trimEnd(),
  );
}
