/** The columns of index entries: the indexed ones, then the handle, then the partition. */
import { keyFromRange } from "../../base/bytes.ts";
import type { IndexScan } from "../../protocol/gen/tipb.ts";
import {
  ColumnId,
  type ColumnReader,
  columnReaders,
  type Decoding,
  readCellInt,
} from "../codec/column-reader.ts";
import { Flag, skipDatums } from "../codec/datum.ts";
import { IndexValue, PARTITION_FLAG } from "../codec/index-value.ts";
import { bigEndianWord, intOfWords, readOrderedInt } from "../codec/numbers.ts";
import { Cell } from "../codec/row.ts";
import { INDEX_DATUMS_AT, orderedInt, TABLE_ID_AT } from "../codec/table-keys.ts";
import { reject } from "../failure.ts";
import type { Pairs } from "../../mvcc/read/pairs.ts";
import { type FieldType, fieldType, MysqlType } from "../types/field-type.ts";
import type { Int } from "../types/integer.ts";
import type { Column, Value } from "../types/value.ts";
import { Batch, type ColumnSource } from "./batch.ts";

/** The type of an extra last column for index lookups, which holds the handle as in a row key. */
export const ENCODED_HANDLE: FieldType = fieldType(MysqlType.VarString);
/** Collations whose sort key is the string without its trailing spaces. */
const PADDED_BINARY: ReadonlySet<number> = new Set([46, 47, 65, 83]);
const MAX_PADDING = 65_535;

export class IndexRows implements ColumnSource {
  readonly types: readonly FieldType[];
  readonly #pairs: Pairs;
  readonly #readers: readonly ColumnReader[];
  /** Where the columns of the handle start and end. */
  readonly #handleAt: number;
  readonly #handleEnd: number;
  readonly #isCommon: boolean;
  readonly #value = new IndexValue();
  readonly #cell = new Cell();
  readonly #batch: Batch;

  constructor(
    pairs: Pairs,
    { columns, primaryColumnIds }: IndexScan,
    decoding: Decoding,
    isForLookup: boolean,
  ) {
    const readers = columnReaders(columns, decoding);
    const last = readers.findLastIndex(
      ({ id }) => id !== ColumnId.PhysicalTable && id !== ColumnId.Partition,
    );
    this.#pairs = pairs;
    this.#readers = readers;
    this.#isCommon = primaryColumnIds.length > 0;
    this.#handleEnd = last + 1;
    this.#handleAt =
      last + 1 - (primaryColumnIds.length || (readers[last]?.isIntHandle === true ? 1 : 0));
    if (this.#handleAt < 0) reject("an index scan has fewer columns than its handle");
    this.types = [...readers.map(({ type }) => type), ...(isForLookup ? [ENCODED_HANDLE] : [])];
    this.#batch = new Batch(this.types.length, this);
  }

  /** The entries that are in `pairs` now. */
  batch(): Batch {
    return this.#batch.reset(this.#pairs.count);
  }

  decode(offset: number, rows: readonly number[], count: number, into: Column): void {
    const reader = this.#readers[offset];
    for (let i = 0; i < count; i++) {
      const row = rows[i]!;
      if (reader === undefined) into[row] = this.#encodedHandle(row);
      else if (offset >= this.#handleEnd) into[row] = this.#partition(row);
      else if (offset >= this.#handleAt && !this.#isCommon)
        into[row] = this.#intHandle(row, reader.unsigned);
      else if (reader.kind === "bytes") into[row] = this.#restored(reader, offset, row);
      else into[row] = this.#datum(reader, offset, row);
    }
  }

  #datum(reader: ColumnReader, offset: number, row: number): Value {
    const { keys, keyOffsets, buffers } = this.#pairs;
    if (offset < this.#handleAt || this.#valueOf(row).commonHandle < 0) {
      return reader.datum(keys.bytes, this.#inKey(row, offset), keyOffsets[row + 1]!);
    }
    const { commonHandle: start, commonHandleEnd: end } = this.#value;
    return reader.datum(
      buffers[row]!,
      skipDatums(buffers[row]!, start, end, offset - this.#handleAt),
      end,
    );
  }

  #restored(reader: ColumnReader, offset: number, row: number): Value {
    const { restored, version } = this.#valueOf(row);
    const bytes = this.#pairs.buffers[row]!;
    const cell = this.#cell;
    const mayHave = restored >= 0 && (version === 1 || offset < this.#handleAt);
    if (!mayHave || !cell.find(bytes, restored, this.#pairs.ends[row]!, reader.id))
      return this.#datum(reader, offset, row);
    if (version === 0 || !PADDED_BINARY.has(Math.abs(reader.type.collate)))
      return reader.cell(bytes, cell.start, cell.end);
    const spaces = Number(readCellInt(bytes, cell.start, cell.end, true));
    if (spaces > MAX_PADDING) reject("corrupt data: an index value has too much padding");
    const trimmed = this.#datum(reader, offset, row);
    return trimmed === null ? null : (trimmed as string) + " ".repeat(spaces);
  }

  #intHandle(row: number, unsigned: boolean): Int {
    const { keys, keyOffsets, buffers } = this.#pairs;
    const { intHandle } = this.#valueOf(row);
    if (intHandle >= 0) return plainInt(buffers[row]!, intHandle, unsigned);
    const at = keyOffsets[row + 1]! - 8;
    const flag = at > keyOffsets[row]! + INDEX_DATUMS_AT ? keys.bytes[at - 1] : undefined;
    if (flag === Flag.Int) return readOrderedInt(keys.bytes, at, unsigned);
    return flag === Flag.Uint
      ? plainInt(keys.bytes, at, unsigned)
      : reject("corrupt data: an index entry has no handle");
  }

  #encodedHandle(row: number): string {
    if (!this.#isCommon) return orderedInt(this.#intHandle(row, false));
    const { keys, keyOffsets, buffers } = this.#pairs;
    const { commonHandle, commonHandleEnd } = this.#valueOf(row);
    return commonHandle >= 0
      ? keyFromRange(buffers[row]!, commonHandle, commonHandleEnd)
      : keyFromRange(keys.bytes, this.#inKey(row, this.#handleAt), keyOffsets[row + 1]!);
  }

  #partition(row: number): Int {
    const { keys, keyOffsets, buffers } = this.#pairs;
    const { partition } = this.#valueOf(row);
    if (partition >= 0) return readOrderedInt(buffers[row]!, partition);
    const at = this.#inKey(row, this.#handleAt);
    const isInKey = at + 9 <= keyOffsets[row + 1]! && keys.bytes[at] === PARTITION_FLAG;
    return readOrderedInt(keys.bytes, isInKey ? at + 1 : keyOffsets[row]! + TABLE_ID_AT);
  }

  #inKey(row: number, datum: number): number {
    const { keys, keyOffsets } = this.#pairs;
    return skipDatums(keys.bytes, keyOffsets[row]! + INDEX_DATUMS_AT, keyOffsets[row + 1]!, datum);
  }

  #valueOf(row: number): IndexValue {
    const { buffers, starts, ends } = this.#pairs;
    return this.#value.read(buffers[row]!, starts[row]!, ends[row]!);
  }
}

const plainInt = (bytes: Uint8Array, at: number, unsigned: boolean): Int =>
  intOfWords(bigEndianWord(bytes, at), bigEndianWord(bytes, at + 4), unsigned);
