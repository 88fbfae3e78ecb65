/** The stored keys of a subspace, and of its typed ranges. */
import { type Key, keyFromBytes, keyToBytes } from "../../engine/base/bytes.ts";
import type { KeyRange } from "../../engine/base/range.ts";
import { isAbsent, misuse } from "../core/arguments.ts";
import { isRecord, OptionChecker, type OptionRules, TXN_CLIENT_RULES } from "../core/options.ts";
import type { SubspaceRange } from "./subspace-types.ts";
import { afterTuple, type TupleFormat } from "./tuple.ts";

/**
 * The hidden property that holds a subspace's `TupleFormat`. It is the same in all copies of the
 * package, because an application's bundles may share one database.
 */
export const SUBSPACE_FORMAT: unique symbol = Symbol.for("rutile.Subspace.format");

/** Undefined if `value` is not a subspace. */
export function rangeOfSubspace(value: unknown): KeyRange | undefined {
  const subspace = value as { readonly [SUBSPACE_FORMAT]?: TupleFormat } | undefined;
  const start = subspace?.[SUBSPACE_FORMAT]?.packLeading([], "prefix");
  return start === undefined ? undefined : { start, end: afterTuple(start) };
}

/** No element begins with this byte. A collection keeps its indexes from here on. */
export const afterRecords = (prefix: Key): Key => `${prefix}\xfe` as Key;

const BOUNDS = ["prefix", "start", "end"] as const;
const OPTIONS = new OptionChecker(TXN_CLIENT_RULES, undefined);

/** The bounds for the client. `after` gives the end of the keys that begin with a tuple. */
export function rangeOptionsOf(
  format: TupleFormat,
  options: SubspaceRange<any>,
  rules: OptionRules,
  after: (prefix: Key) => Key = afterRecords,
): Record<"prefix" | "start" | "end", Uint8Array> {
  if (!isRecord(options)) misuse("options", "an object", options);
  const { prefix: leading, start: lower, end: upper, after: _, ...others } = options;
  // The client is given all bounds, so it could not refuse one that is undefined by mistake.
  for (const name of BOUNDS)
    if (name in options && isAbsent(options[name])) Reflect.set(others, name, options[name]);
  OPTIONS.check(others, rules);
  const prefix = format.packLeading(leading ?? [], "prefix");
  const start = format.packLeading(lower ?? [], "start");
  const last = after(prefix);
  const given = isAbsent(upper) ? undefined : format.packLeading(upper, "end");
  if (given !== undefined && start > given)
    misuse("start", "at most `end`, also with `reverse`", lower);
  const end = given !== undefined && given < last ? given : last;
  return {
    prefix: keyToBytes(prefix),
    start: keyToBytes(start < end ? start : end),
    end: keyToBytes(end),
  };
}

/** As `rangeOptionsOf`, in the engine's keys. */
export function boundsOf(
  format: TupleFormat,
  options: SubspaceRange<any>,
  rules: OptionRules,
): KeyRange {
  const bounds = rangeOptionsOf(format, options, rules);
  const prefix = keyFromBytes(bounds.prefix);
  const start = keyFromBytes(bounds.start);
  return { start: start > prefix ? start : prefix, end: keyFromBytes(bounds.end) };
}
