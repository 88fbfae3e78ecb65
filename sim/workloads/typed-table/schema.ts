/**
 * A table with a column of every type and an index on (a string, id), encoded as TiDB does. The
 * seed chooses the kind of handle, whether the index is unique, and the contents that rows can
 * have.
 */
import { type Key, keyFromBytes, prefixEnd } from "../../../engine/base/bytes.ts";
import { encodeMemcomparable } from "../../../engine/base/memcomparable.ts";
import type { KeyRange } from "../../../engine/base/range.ts";
import { ByteWriter } from "../../../engine/base/byte-writer.ts";
import { writeDatum } from "../../../engine/coprocessor/codec/datum.ts";
import { orderedInt, rowKey } from "../../../engine/coprocessor/codec/table-keys.ts";
import { collationOf } from "../../../engine/coprocessor/text/collation.ts";
import { timeToPacked } from "../../../engine/coprocessor/time/codec.ts";
import { durationToNanos } from "../../../engine/coprocessor/time/duration.ts";
import type { Time } from "../../../engine/coprocessor/time/time.ts";
import { UTC } from "../../../engine/coprocessor/evaluation/zone.ts";
import { type FieldType, kindOf } from "../../../engine/coprocessor/types/field-type.ts";
import type { Int } from "../../../engine/coprocessor/types/integer.ts";
import type { Bytes, Value } from "../../../engine/coprocessor/types/value.ts";
import { ColumnInfo } from "../../../engine/protocol/gen/tipb.ts";
import { SIMULATED_PORTS } from "../../kernel/machines/eval-ports.ts";
import { chance, pick, type Random } from "../../base/random.ts";
import { Column, COLUMNS } from "./domains.ts";

export const TABLE_ID = 101;
export const IDS = 24;
const CONTENTS = 16;
const INDEX_PREFIX = `t${orderedInt(TABLE_ID)}_i${orderedInt(1)}` as Key;
export const INDEX_RANGE: KeyRange = { start: INDEX_PREFIX, end: prefixEnd(INDEX_PREFIX) };

/** A value for each of `COLUMNS`. A TIMESTAMP is in UTC. */
export type Row = readonly Value[];

/** A row or an index entry, with the row that it belongs to. */
export interface StoredPair {
  readonly key: Key;
  readonly value: Bytes;
  readonly row: Row;
}

export class TypedTable {
  /** By their encoding, which does not include the id. */
  readonly contents: ReadonlyMap<Bytes, Row>;
  readonly columns: readonly ColumnInfo[];
  /** Empty for an integer handle. */
  readonly primaryColumnIds: readonly number[];
  readonly #isCommon: boolean;
  readonly #isUnique: boolean;

  constructor(random: Random) {
    this.#isCommon = chance(random, 500_000);
    this.#isUnique = chance(random, 500_000);
    this.primaryColumnIds = this.#isCommon ? [Column.Id + 1] : [];
    this.columns = COLUMNS.map(({ type, values }, i) =>
      ColumnInfo.make({
        ...type,
        columnId: i + 1,
        collation: type.collate,
        columnLen: type.flen,
        elems: type.elems as readonly Key[],
        defaultVal: datumOf(values[0]!, type),
        pkHandle: i === Column.Id && !this.#isCommon,
      }),
    );
    this.contents = new Map(Array.from({ length: CONTENTS }, () => drawContent(random)));
  }

  keyOf(id: number): Key {
    return rowKey(TABLE_ID, this.#isCommon ? intDatum(id) : orderedInt(id));
  }

  /** The row and its index entry. `value` is one of `contents`. */
  pairsOf(id: number, value: Bytes): readonly [row: StoredPair, entry: StoredPair] {
    const row = this.contents.get(value)!.with(Column.Id, id);
    const key = INDEX_PREFIX + indexedDatum(row) + intDatum(id).repeat(this.#isUnique ? 1 : 2);
    return [
      { key: this.keyOf(id), value, row },
      { key: key as Key, value: this.#indexValue(id, row), row },
    ];
  }

  #indexValue(id: number, row: Row): Bytes {
    const restored = encodeFormat2(row, [Column.Indexed]);
    if (this.#isCommon)
      return `\0\x7d\x01${this.#isUnique ? `\x7f\0\x09${intDatum(id)}` : ""}${restored}`;
    const tail = this.#isUnique ? String.fromCharCode(id).padStart(8, "\0") : "\0\0";
    return String.fromCharCode(tail.length) + restored + tail;
  }
}

/** The first datum of a row's index key. */
export function indexedDatum(row: Row): Bytes {
  const text = row[Column.Indexed] as Bytes | null;
  const { sortKey } = collationOf(COLUMNS[Column.Indexed]!.type.collate, SIMULATED_PORTS);
  return text === null ? "\0" : `\x01${encodeMemcomparable(sortKey(text) as Key)}`;
}

export function datumOf(value: Value, type: FieldType): Uint8Array {
  const out = new ByteWriter();
  writeDatum(out, value, type, UTC);
  return out.take();
}

const intDatum = (value: number): Bytes => `\x03${orderedInt(value)}`;

/** Some rows omit the columns that have their default, as if those were added later. */
function drawContent(random: Random): [Bytes, Row] {
  const row = COLUMNS.map(({ values }) => (chance(random, 100_000) ? null : pick(random, values)));
  const omits = chance(random, 500_000);
  const stored = [...row.keys()].filter(
    (i) => i !== Column.Id && !(omits && row[i] === COLUMNS[i]!.values[0]),
  );
  return [pick(random, [encodeFormat1, encodeFormat2])(row, stored), row];
}

function encodeFormat1(row: Row, stored: readonly number[]): Bytes {
  const out = new ByteWriter();
  for (const i of stored) {
    out.text(String.fromCharCode(8, 2 * (i + 1)));
    writeDatum(out, row[i]!, COLUMNS[i]!.type, UTC);
  }
  return keyFromBytes(out.take());
}

function encodeFormat2(row: Row, stored: readonly number[]): Bytes {
  const present = stored.filter((i) => row[i] !== null);
  const nulls = stored.filter((i) => row[i] === null);
  let head = String.fromCharCode(128, 0, present.length, 0, nulls.length, 0);
  for (const i of [...present, ...nulls]) head += String.fromCharCode(i + 1);
  let cells = "";
  for (const i of present) {
    cells += cellOf(row[i]!, COLUMNS[i]!.type);
    head += littleEndian(BigInt(cells.length), 2);
  }
  return head + cells;
}

function cellOf(value: Value, type: FieldType): Bytes {
  const kind = kindOf(type);
  if (kind === "int") return intCell(BigInt(value as Int));
  if (kind === "time") return intCell(timeToPacked(value as Time, UTC));
  if (kind === "duration") return intCell(durationToNanos(value as number));
  return kind === "bytes" ? (value as Bytes) : keyFromBytes(datumOf(value, type).subarray(1));
}

const intCell = (value: bigint): Bytes =>
  littleEndian(value, [1, 2, 4].find((size) => BigInt.asIntN(8 * size, value) === value) ?? 8);

const littleEndian = (value: bigint, length: number): Bytes =>
  keyFromBytes(Uint8Array.from({ length }, (_, i) => Number((value >> BigInt(8 * i)) & 0xffn)));
