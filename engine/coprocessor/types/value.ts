/** SQL values in memory, and columns of them. SQL's NULL is `null`. */
import type { Json } from "../json/binary.ts";
import type { Time } from "../time/time.ts";
import type { FloatVector } from "../vector/float-vector.ts";
import type { Decimal } from "./decimal.ts";
import type { Kind } from "./field-type.ts";
import type { Int } from "./integer.ts";

/** A string of one character per byte. Text of every character set is held as UTF-8. */
export type Bytes = string;

export interface ValueOf {
  /** The mathematical value: one of an unsigned type is never negative. */
  int: Int;
  real: number;
  decimal: Decimal;
  bytes: Bytes;
  time: Time;
  /** Microseconds. */
  duration: number;
  json: Json;
  vector: FloatVector;
}

export type Value<K extends Kind = Kind> = ValueOf[K] | null;
export type Column<K extends Kind = Kind> = Value<K>[];

/** A batch of rows: `columns[offset][row]`. */
export type Columns = readonly (readonly Value[])[];
