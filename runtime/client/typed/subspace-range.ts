/** The stored keys of a subspace, for calls that take a whole subspace as an argument. */
import { keyFromBytes } from "../../../engine/base/bytes.ts";
import type { KeyRange } from "../../../engine/base/range.ts";
import { afterTuple, type TupleFormat } from "./tuple.ts";

/**
 * The hidden property that holds a subspace's `TupleFormat`. It is the same in all copies of the
 * package, because an application's bundles may share one database.
 */
export const SUBSPACE_FORMAT: unique symbol = Symbol.for("rutile.Subspace.format");

/** Undefined if `value` is not a subspace. */
export function rangeOfSubspace(value: unknown): KeyRange | undefined {
  const subspace = value as { readonly [SUBSPACE_FORMAT]?: TupleFormat } | undefined;
  const prefix = subspace?.[SUBSPACE_FORMAT]?.packPrefix([], "prefix");
  if (prefix === undefined) return undefined;
  const start = keyFromBytes(prefix);
  return { start, end: afterTuple(start) };
}
