/** Compares a whole protobuf message with what a model expects. */
import { equalBytes, keyFromBytes } from "../../../engine/base/bytes.ts";

/**
 * A field that is left out must have its default value. A string also matches bytes, a regular
 * expression matches text, and a function is a predicate.
 */
export type Expected = Readonly<Record<string, unknown>>;

export const ANY = (): boolean => true;

/** Statistics, which no model predicts. */
const IGNORED_FIELD = "execDetailsV2";
const SHOWN_CHARACTERS = 120;
const SHOWN_ITEMS = 16;

export function matches(expected: unknown, actual: unknown): boolean {
  if (expected === actual) return true;
  if (expected === undefined) return isDefault(actual);
  if (typeof expected === "function") return expected(actual) === true;
  if (expected instanceof RegExp) return typeof actual === "string" && expected.test(actual);
  if (actual instanceof Uint8Array) {
    if (expected instanceof Uint8Array) return equalBytes(expected, actual);
    return expected === keyFromBytes(actual);
  }
  if (typeof expected !== "object" || typeof actual !== "object") return false;
  if (Array.isArray(expected)) {
    if (!Array.isArray(actual) || actual.length !== expected.length) return false;
    return expected.every((item, i) => matches(item, actual[i]));
  }
  const [want, got] = [expected as Expected, actual as Expected];
  return (
    Object.keys(got).every((name) => name === IGNORED_FIELD || matches(want[name], got[name])) &&
    Object.keys(want).every((name) => name in got || want[name] === undefined)
  );
}

export const isDefault = (value: unknown): boolean =>
  !value || ((Array.isArray(value) || value instanceof Uint8Array) && value.length === 0);

/** One line without default fields. */
export function show(value: unknown): string {
  if (typeof value === "function") return "*";
  if (value instanceof Uint8Array) return show(keyFromBytes(value));
  if (typeof value === "string") {
    if (value.length <= SHOWN_CHARACTERS) return JSON.stringify(value);
    return `${JSON.stringify(value.slice(0, SHOWN_CHARACTERS).trimEnd())}(${value.length} bytes)`;
  }
  if (value instanceof RegExp) return String(value);
  if (typeof value !== "object") return `${value as bigint | number | boolean | undefined}`;
  if (Array.isArray(value)) {
    const more = value.length > SHOWN_ITEMS ? `, ${value.length - SHOWN_ITEMS} more` : "";
    return `[${value.slice(0, SHOWN_ITEMS).map(show).join(", ")}${more}]`;
  }
  const fields = Object.entries(value as Expected).filter(([, field]) => !isDefault(field));
  return `{${fields.map(([name, field]) => `${name}: ${show(field)}`).join(", ")}}`;
}
