/**
 * Checks of what untyped callers pass. They run before anything is sent, and fail with `misuse`.
 */
import { ClientError } from "./errors.ts";

export function misuse(name: string, expected: string, value: unknown): never {
  throw new ClientError("misuse", `${name} must be ${expected}, not ${describeValue(value)}`);
}

function describeValue(value: unknown): string {
  if (typeof value === "string") return JSON.stringify(value.slice(0, 64));
  if (typeof value === "bigint") return `${value}n`;
  if (typeof value === "number" || typeof value === "boolean") return String(value);
  if (Array.isArray(value)) return `an array of length ${value.length}`;
  if (ArrayBuffer.isView(value)) return "bytes";
  const tag = Object.prototype.toString.call(value).slice("[object ".length, -1).toLowerCase();
  return isAbsent(value) ? tag : `a value of type ${tag}`;
}

/** Undefined or null. */
export const isAbsent = (value: unknown): boolean => (value ?? undefined) === undefined;

export const isObject = (value: unknown): value is Readonly<Record<string, unknown>> =>
  typeof value === "object" && !isAbsent(value);

/** `value` of the option `name`, if it is a whole number from `least` to `most`. */
export function whole(
  name: string,
  value: number,
  least: number,
  most: number = Number.MAX_SAFE_INTEGER,
): number {
  if (Number.isSafeInteger(value) && value >= least && value <= most) return value;
  return misuse(name, `a whole number from ${least} to ${most}`, value);
}

/** The items of any iterable except a single key, which would iterate over its bytes. */
export function listOf<T>(name: string, items: Iterable<T>): readonly T[] {
  const given: unknown = items;
  const isList = isObject(given) && Symbol.iterator in given && !ArrayBuffer.isView(given);
  return isList ? [...items] : misuse(name, "an array or another collection", items);
}

export function pairsOf<T>(pairs: Iterable<readonly [T, T]>): readonly (readonly [T, T])[] {
  const list = listOf("pairs", pairs);
  for (const [i, pair] of list.entries()) {
    const given: unknown = pair;
    if (!Array.isArray(given) || given.length !== 2) misuse(`pairs[${i}]`, "[key, value]", pair);
  }
  return list;
}
