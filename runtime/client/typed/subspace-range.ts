/** The stored keys of a subspace, for calls that take a whole subspace as an argument. */
import { keyFromBytes } from "../../../engine/base/bytes.ts";
import type { KeyRange } from "../../../engine/base/range.ts";
import { afterTuple, type TupleFormat } from "./tuple.ts";

/** Each subspace adds itself, so that its class needs no public member for this. */
export const SUBSPACE_FORMATS: WeakMap<object, TupleFormat> = new WeakMap();

/** Undefined if `value` is not a subspace. */
export function rangeOfSubspace(value: unknown): KeyRange | undefined {
  const prefix = SUBSPACE_FORMATS.get(value as object)?.packPrefix([], "prefix");
  return prefix && { start: keyFromBytes(prefix), end: keyFromBytes(afterTuple(prefix)) };
}
