/** What executors pass to each other, and what they share. */
import type { ByteWriter } from "../../base/byte-writer.ts";
import type { Steps } from "../evaluation/budget.ts";
import type { FieldType } from "../types/field-type.ts";
import type { Column } from "../types/value.ts";

export const BATCH_ROWS = 1024;

/** Decodes the columns of scanned pairs. */
export interface ColumnSource {
  readonly types: readonly FieldType[];
  /** Sets `into[row]` for the first `count` of `rows`. */
  decode(offset: number, rows: readonly number[], count: number, into: Column): void;
  /** Appends a string that is stored as it is. False if the value must be decoded. */
  copyBytes?(offset: number, row: number, out: ByteWriter): boolean;
  /** `orderByFirstDifference` for a string that is stored as it is. 0 if it must be decoded. */
  compareBytes?(offset: number, row: number, other: string): number;
}

/**
 * Rows by column. A filter shortens `rows`, and a column is decoded when it is first needed, for
 * the rows that are left by then. A batch is valid until its producer is called again.
 */
export class Batch {
  readonly columns: Column[];
  /** The first `count` are the positions of the selected rows in the columns. */
  readonly rows: number[] = [];
  count = 0;
  readonly source: ColumnSource | undefined;
  readonly #isLoaded: boolean[];

  constructor(width: number, source?: ColumnSource) {
    this.columns = Array.from({ length: width }, () => [null]);
    this.source = source;
    this.#isLoaded = this.columns.map(() => false);
  }

  /** Selects the first `count` positions. */
  reset(count: number): this {
    const { rows } = this;
    for (let i = 0; i < count; i++) rows[i] = i;
    this.count = count;
    this.#isLoaded.fill(false);
    return this;
  }

  load(offsets: readonly number[]): void {
    for (const offset of offsets) {
      if (this.#isLoaded[offset] === true) continue;
      this.#isLoaded[offset] = true;
      this.source?.decode(offset, this.rows, this.count, this.#sized(offset));
    }
  }

  /** Decodes one value, where few rows need the column. */
  loadOne(offset: number, row: number): Column[number] {
    if (this.#isLoaded[offset] !== true) this.source?.decode(offset, [row], 1, this.#sized(offset));
    return this.columns[offset]![row]!;
  }

  #sized(offset: number): Column {
    const column = this.columns[offset]!;
    while (column.length < this.rows.length) column.push(null);
    return column;
  }
}

/** An operator above the scan. */
export interface Executor {
  /** The column types of the rows that it produces. */
  readonly types: readonly FieldType[];
  /** True once further input would change nothing. */
  readonly isSatisfied?: boolean;
  /** Rows that wait for `flush` and count towards a page. */
  readonly pendingRows?: number;
  push(batch: Batch): Steps<Batch | undefined>;
  /** Called after the last input, until it returns undefined. */
  flush?(): Steps<Batch | undefined>;
}
