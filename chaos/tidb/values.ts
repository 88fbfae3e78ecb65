/** Prints the values in the key of a row or an index as SQL literals. */
import { isUtf8 } from "node:buffer";
import { hex, type Key, keyToBytes } from "../../engine/base/bytes.ts";
import { decodeMemcomparable } from "../../engine/base/memcomparable.ts";
import { datumEnd, Flag } from "../../engine/coprocessor/codec/datum.ts";
import { readOrderedFloat, readOrderedInt } from "../../engine/coprocessor/codec/numbers.ts";
import { UTC } from "../../engine/coprocessor/evaluation/zone.ts";
import type { WeightTable } from "../../engine/coprocessor/expression/ports.ts";
import { timeFromPacked } from "../../engine/coprocessor/time/codec.ts";
import { durationFromNanos, formatDuration } from "../../engine/coprocessor/time/duration.ts";
import { DATE, DATETIME, formatTime, TIMESTAMP } from "../../engine/coprocessor/time/time.ts";
import { decodeDecimal } from "../../engine/coprocessor/types/decimal-codec.ts";
import { formatDecimal } from "../../engine/coprocessor/types/decimal-text.ts";
import { FieldFlag, MysqlType } from "../../engine/coprocessor/types/field-type.ts";
import { printable } from "../../runtime/printable.ts";
import { loadWeights } from "../../server/coprocessor/character-table.ts";

/** A column, as TiDB's status port describes it. */
export interface Column {
  readonly name: { readonly O: string };
  readonly type: {
    readonly Tp: number;
    readonly Flag: number;
    readonly Decimal: number;
    readonly Collate: string;
    readonly Elems: readonly string[] | null;
  };
}

const INT_BYTES = 8;
const TIME_TYPES: readonly number[] = [DATE, DATETIME, TIMESTAMP];
const WEIGHT_TABLES: readonly WeightTable[] = ["general_ci", "unicode_ci", "0900_ai_ci"];
const WEIGHT_BYTES = 2;

/** By collation, the printable ASCII character of each weight. */
const characters = new Map<WeightTable, ReadonlyMap<string, string>>();

/**
 * An integer handle has no flag. A scan of a whole table begins at the least one, which has none.
 */
export function handleValues(handle: Key, { name, type }: Column): readonly string[] {
  if (handle.length < INT_BYTES || handle === "\0".repeat(INT_BYTES)) return [];
  const isUnsigned = (type.Flag & FieldFlag.Unsigned) !== 0;
  return [`${name.O}=${readOrderedInt(keyToBytes(handle), 0, isUnsigned)}`];
}

/** Such as `id=7`, for as many columns as the key has whole values. */
export function datumValues(datums: Key, columns: readonly Column[]): readonly string[] {
  // A scan from the start begins with a bare NULL, which no row or entry has.
  if (datums === "\0") return [];
  const bytes = keyToBytes(datums);
  const values: string[] = [];
  let at = 0;
  try {
    for (const column of columns) {
      const end = datumEnd(bytes, at, bytes.length);
      values.push(`${column.name.O}=${literalOf(datums.slice(at, end) as Key, column)}`);
      at = end;
    }
  } catch {
    // The bound of a scan can end anywhere.
  }
  return values;
}

function literalOf(datum: Key, { type }: Column): string {
  const bytes = keyToBytes(datum);
  const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.length);
  const fsp = Math.max(0, type.Decimal);
  switch (bytes[0]) {
    case Flag.Null:
      return "NULL";
    case Flag.Int:
      return String(readOrderedInt(bytes, 1));
    case Flag.Uint: {
      const value = view.getBigUint64(1);
      if (TIME_TYPES.includes(type.Tp))
        return `'${formatTime(timeFromPacked(value, type.Tp, fsp, UTC))}'`;
      const member = type.Tp === MysqlType.Enum ? type.Elems?.[Number(value) - 1] : undefined;
      return member === undefined ? String(value) : quoted(member);
    }
    case Flag.Float:
      return String(readOrderedFloat(bytes, 1, new DataView(new ArrayBuffer(INT_BYTES))));
    case Flag.Decimal:
      return formatDecimal(decodeDecimal(bytes, 1));
    case Flag.Duration:
      return `'${formatDuration(durationFromNanos(readOrderedInt(bytes, 1)), fsp)}'`;
    default: {
      const text = bytes[0] === Flag.Bytes ? decodeMemcomparable(datum, 1) : undefined;
      return text?.ok === true
        ? stringOf(text.key, type.Collate)
        : `0x${hex(datum.slice(1) as Key)}`;
    }
  }
}

/**
 * A key has only a string's sort key. In a collation that ignores case, that is a list of weights.
 */
function stringOf(sortKey: Key, collation: string): string {
  const table = WEIGHT_TABLES.find((name) => collation.endsWith(name));
  if (table !== undefined) {
    const byWeight = characters.getOrInsertComputed(table, asciiByWeight);
    const weights = sortKey.match(new RegExp(`.{${WEIGHT_BYTES}}`, "gs")) ?? [];
    return quoted(weights.map((one) => byWeight.get(one) ?? `<${hex(one as Key)}>`).join(""));
  }
  const bytes = Buffer.from(sortKey, "latin1");
  const isText = isUtf8(bytes) && !/\p{Cc}/u.test(bytes.toString());
  return isText ? quoted(bytes.toString()) : `0x${hex(sortKey)}`;
}

/** Lower case comes later in ASCII, and so stands for both cases. */
function asciiByWeight(table: WeightTable): ReadonlyMap<string, string> {
  const weightOf = loadWeights(table);
  const points = Array.from({ length: 0x7f - 0x20 }, (_, i) => 0x20 + i);
  return new Map(points.map((point) => [weightOf(point), String.fromCharCode(point)]));
}

const quoted = (text: string): string => `'${printable(text).replaceAll("'", "''")}'`;
