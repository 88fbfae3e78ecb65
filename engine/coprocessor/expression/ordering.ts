/** Order, equality and truth of the values of each kind. None of the functions takes NULL. */
import { JsonType } from "../json/binary.ts";
import { compareJson, jsonKey } from "../json/compare.ts";
import { collationOf } from "../text/collation.ts";
import { compareTime, isZeroTime, timeKey } from "../time/time.ts";
import { formatDecimal } from "../types/decimal-text.ts";
import { compareDecimals, trimDecimal } from "../types/decimal.ts";
import type { FieldType, Kind } from "../types/field-type.ts";
import type { Int } from "../types/integer.ts";
import type { ValueOf } from "../types/value.ts";
import { compareFloatVectors, dimensionsOf, floatVectorKey } from "../vector/float-vector.ts";
import type { EvalContext } from "./context.ts";
import { bytesToReal } from "./conversion.ts";
import type { EvalPorts } from "./ports.ts";

export type Comparator<K extends Kind = Kind> = (a: ValueOf[K], b: ValueOf[K]) => number;
/** The same key of a `Map` for values that compare as equal. */
export type GroupKey<K extends Kind = Kind> = (value: ValueOf[K]) => string | number | bigint;
export type Truth<K extends Kind = Kind> = (value: ValueOf[K], context: EvalContext) => boolean;

interface Ordering<K extends Kind> {
  readonly compare: Comparator<K>;
  readonly key: GroupKey<K>;
}

const NUMERIC = {
  compare: (a: Int, b: Int): number => (a < b ? -1 : a > b ? 1 : 0),
  key: (value: Int): Int => (value === 0 ? 0 : value),
};

const ORDERINGS: { readonly [K in Kind]: (type: FieldType, ports: EvalPorts) => Ordering<K> } = {
  int: () => NUMERIC,
  real: () => NUMERIC,
  duration: () => NUMERIC,
  decimal: () => ({ compare: compareDecimals, key: (d) => formatDecimal(trimDecimal(d)) }),
  bytes: (type, ports) => {
    const { compare, sortKey } = collationOf(type.collate, ports);
    return { compare, key: sortKey };
  },
  time: () => ({ compare: compareTime, key: timeKey }),
  json: () => ({ compare: compareJson, key: jsonKey }),
  vector: () => ({ compare: compareFloatVectors, key: floatVectorKey }),
};

const JSON_ZERO = Uint8Array.of(JsonType.int, 0, 0, 0, 0, 0, 0, 0, 0);

const TRUTH: { readonly [K in Kind]: Truth<K> } = {
  int: (n) => n !== 0,
  real: (x) => x !== 0,
  duration: (d) => d !== 0,
  decimal: (d) => d.units !== 0,
  bytes: (s, context) => bytesToReal(context, s) !== 0,
  time: (t) => !isZeroTime(t),
  json: (json) => compareJson(json, JSON_ZERO) !== 0,
  vector: (vector) => dimensionsOf(vector) !== 0,
};

export function comparatorOf<K extends Kind>(
  kind: K,
  type: FieldType,
  ports: EvalPorts,
): Comparator<K> {
  return ORDERINGS[kind](type, ports).compare;
}

export function groupKeyOf<K extends Kind>(
  kind: K,
  type: FieldType,
  ports: EvalPorts,
): GroupKey<K> {
  return ORDERINGS[kind](type, ports).key;
}

export function truthOf<K extends Kind>(kind: K): Truth<K> {
  return TRUTH[kind];
}
