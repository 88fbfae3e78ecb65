/**
 * Order, equality and truth of the values of each kind. None of the functions takes NULL.
 * Comparators and keys charge for the length of their values.
 */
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
import type { EvalContext } from "../evaluation/context.ts";
import { bytesToReal } from "../evaluation/conversion.ts";
import { JSON_BYTE_WORK, PARSE } from "../evaluation/work.ts";

export type Comparator<K extends Kind = Kind> = (a: ValueOf[K], b: ValueOf[K]) => number;
/** Gives a value's key in a `Map`. Values that compare as equal get the same key. */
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

const ORDERINGS: { readonly [K in Kind]: (type: FieldType, context: EvalContext) => Ordering<K> } =
  {
    int: () => NUMERIC,
    real: () => NUMERIC,
    duration: () => NUMERIC,
    decimal: () => ({ compare: compareDecimals, key: (d) => formatDecimal(trimDecimal(d)) }),
    bytes: (type, context) => {
      const { compare, sortKey, compareWork, byteWork } = collationOf(type.collate, context.ports);
      return charged<"bytes">(context, { compare, key: sortKey }, compareWork, byteWork);
    },
    time: () => ({ compare: compareTime, key: timeKey }),
    json: (_, context) =>
      charged<"json">(
        context,
        { compare: compareJson, key: jsonKey },
        (a, b) => JSON_BYTE_WORK * (a.length + b.length),
        PARSE.ascii,
      ),
    vector: (_, context) =>
      charged<"vector">(
        context,
        { compare: compareFloatVectors, key: floatVectorKey },
        (a, b) => 8 * (a.length + b.length),
        PARSE.ascii,
      ),
  };

function charged<K extends "bytes" | "json" | "vector">(
  { budget }: EvalContext,
  { compare, key }: Ordering<K>,
  compareWork: Comparator<K>,
  byteWork: number,
): Ordering<K> {
  return {
    compare(a, b) {
      budget.charge(compareWork(a, b));
      return compare(a, b);
    },
    key(value) {
      budget.charge(byteWork * value.length);
      return key(value);
    },
  };
}

/** V8 hashes such a string by its length alone, so a `Map` compares it with all of that length. */
export const isUnhashed = (key: unknown): key is string =>
  typeof key === "string" && key.length > 16_383;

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
  context: EvalContext,
): Comparator<K> {
  return ORDERINGS[kind](type, context).compare;
}

export function groupKeyOf<K extends Kind>(
  kind: K,
  type: FieldType,
  context: EvalContext,
): GroupKey<K> {
  return ORDERINGS[kind](type, context).key;
}

export function truthOf<K extends Kind>(kind: K): Truth<K> {
  return TRUTH[kind];
}
