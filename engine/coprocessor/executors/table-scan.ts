/** The columns of table rows. */
import type { ColumnInfo } from "../../protocol/gen/tipb.ts";
import type { ByteWriter } from "../../base/byte-writer.ts";
import {
  ColumnId,
  type ColumnReader,
  columnReaders,
  type Decoding,
} from "../codec/column-reader.ts";
import { skipDatums } from "../codec/datum.ts";
import { readOrderedInt } from "../codec/numbers.ts";
import { Cell, datumOffsets, ROW_FORMAT_2 } from "../codec/row.ts";
import { HANDLE_AT, TABLE_ID_AT } from "../codec/table-keys.ts";
import { reject } from "../failure.ts";
import type { ReadOptions } from "../../mvcc/read/point.ts";
import type { Pairs } from "../../mvcc/read/pairs.ts";
import { orderByFirstDifference } from "../text/collation.ts";
import type { FieldType } from "../types/field-type.ts";
import { intOf } from "../types/integer.ts";
import type { Column, Value } from "../types/value.ts";
import { Batch, type ColumnSource } from "./batch.ts";

export const readOptionsOf = (columns: readonly ColumnInfo[]): ReadOptions => ({
  keyOnly: columns.every(({ pkHandle, columnId }) => pkHandle || columnId < 0),
  needCommitTs: columns.some(({ columnId }) => columnId === ColumnId.CommitTs),
});

export class TableRows implements ColumnSource {
  readonly types: readonly FieldType[];
  readonly #pairs: Pairs;
  readonly #readers: readonly ColumnReader[];
  readonly #handleIds: readonly number[];
  readonly #cell = new Cell();
  readonly #batch: Batch;
  /** Only rows of format 1 use these offsets. */
  #offsets: (ReadonlyMap<number, number> | undefined)[] = [];

  /** `handleIds` are the columns of a common handle. */
  constructor(
    pairs: Pairs,
    columns: readonly ColumnInfo[],
    handleIds: readonly number[],
    decoding: Decoding,
  ) {
    this.#pairs = pairs;
    this.#readers = columnReaders(columns, decoding);
    this.#handleIds = handleIds;
    this.types = this.#readers.map(({ type }) => type);
    this.#batch = new Batch(columns.length, this);
  }

  /** The rows that are in `pairs` now. */
  batch(): Batch {
    this.#offsets = [];
    return this.#batch.reset(this.#pairs.count);
  }

  decode(offset: number, rows: readonly number[], count: number, into: Column): void {
    const reader = this.#readers[offset]!;
    const { id } = reader;
    if (reader.isIntHandle || id < 0) {
      for (let i = 0; i < count; i++) into[rows[i]!] = this.#fromKey(reader, rows[i]!);
      return;
    }
    const { buffers, starts, ends } = this.#pairs;
    const cell = this.#cell;
    for (let i = 0; i < count; i++) {
      const row = rows[i]!;
      const bytes = buffers[row]!;
      const start = starts[row]!;
      const end = ends[row]!;
      if (start === end || bytes[start] !== ROW_FORMAT_2) into[row] = this.#fromDatums(reader, row);
      else if (cell.find(bytes, start, end, id))
        into[row] = reader.cell(bytes, cell.start, cell.end);
      else into[row] = cell.isNull ? null : this.#absent(reader, row);
    }
  }

  copyBytes(offset: number, row: number, out: ByteWriter): boolean {
    const cell = this.cellAt(offset, row);
    if (cell !== undefined) out.copy(this.#pairs.buffers[row]!, cell.start, cell.end);
    return cell !== undefined;
  }

  compareBytes(offset: number, row: number, other: string): number {
    const cell = this.cellAt(offset, row);
    if (cell === undefined) return 0;
    return orderByFirstDifference(this.#pairs.buffers[row]!, cell.start, cell.end, other);
  }

  /** Where the row's buffer has the value as a cell, if it does. Valid until the next call. */
  cellAt(offset: number, row: number): Cell | undefined {
    const bytes = this.#pairs.buffers[row]!;
    const start = this.#pairs.starts[row]!;
    const end = this.#pairs.ends[row]!;
    if (start === end || bytes[start] !== ROW_FORMAT_2) return undefined;
    return this.#cell.find(bytes, start, end, this.#readers[offset]!.id) ? this.#cell : undefined;
  }

  #fromKey(reader: ColumnReader, row: number): Value {
    const { keys, keyOffsets, commitTimestamps } = this.#pairs;
    const start = keyOffsets[row]!;
    if (keyOffsets[row + 1]! - start < HANDLE_AT + 8)
      reject("corrupt data: a row key is too short");
    if (reader.isIntHandle) return readOrderedInt(keys.bytes, start + HANDLE_AT, reader.unsigned);
    if (reader.id === ColumnId.PhysicalTable)
      return readOrderedInt(keys.bytes, start + TABLE_ID_AT);
    return reader.id === ColumnId.CommitTs ? intOf(commitTimestamps[row]!) : null;
  }

  #fromDatums(reader: ColumnReader, row: number): Value {
    const { buffers, starts, ends } = this.#pairs;
    const at = (this.#offsets[row] ??= datumOffsets(buffers[row]!, starts[row]!, ends[row]!)).get(
      reader.id,
    );
    return at === undefined
      ? this.#absent(reader, row)
      : reader.datum(buffers[row]!, at, ends[row]!);
  }

  /**
   * A row omits the columns that its handle holds exactly, and those added after it was written.
   */
  #absent(reader: ColumnReader, row: number): Value {
    const position = this.#handleIds.indexOf(reader.id);
    if (position < 0) return reader.defaultValue;
    const { keys, keyOffsets } = this.#pairs;
    const end = keyOffsets[row + 1]!;
    return reader.datum(
      keys.bytes,
      skipDatums(keys.bytes, keyOffsets[row]! + HANDLE_AT, end, position),
      end,
    );
  }
}
