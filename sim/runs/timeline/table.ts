/** Rows of numbers kept as columns, the newest ones where there are too many. */
import { firstOf } from "../../base/collections.ts";

/** Mutable. */
export interface Table<Name extends string> {
  readonly columns: Readonly<Record<Name, number[]>>;
  /** Rows given up at the front. A row's number counts them, so that it stays the same. */
  dropped: number;
}

/** A row has its numbers in the order of `names`. */
export const tableOf = <Name extends string>(...names: Name[]): Table<Name> => ({
  columns: Object.fromEntries(
    names.map((name) => [name, [] as number[]]),
  ) as Table<Name>["columns"],
  dropped: 0,
});

/** Appends a row and gives its number. Beyond `most` rows and a quarter, the oldest go. */
export function addRow(table: Table<string>, most: number, row: readonly number[]): number {
  const columns = Object.values(table.columns);
  for (let i = 0; i < columns.length; i++) (columns[i] as number[]).push(row[i] as number);
  const length = columns[0]!.length;
  const number = table.dropped + length - 1;
  if (length > most + most / 4) {
    for (const column of columns) column.splice(0, length - most);
    table.dropped += length - most;
  }
  return number;
}

/** The first index in sorted `times` that is not before `time`. */
export const firstAt = (times: ArrayLike<number>, time: number): number =>
  firstOf(times.length, (at) => (times[at] as number) >= time);

/** The columns with these rows only, which ascend. */
export function picked<Name extends string>(
  { columns }: Table<Name>,
  rows: readonly number[],
): Record<Name, number[]> {
  const from = rows[0] ?? 0;
  const unbroken = (rows.at(-1) ?? from - 1) - from + 1 === rows.length;
  const part = (column: number[]): number[] =>
    unbroken ? column.slice(from, from + rows.length) : rows.map((row) => column[row]!);
  const entries = Object.entries<number[]>(columns).map(([name, column]) => [name, part(column)]);
  return Object.fromEntries(entries) as Record<Name, number[]>;
}
