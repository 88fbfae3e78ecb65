/** Finds the fields of a schema's output that it has taken from the clock. */
import { fieldAt, findFields, type Path, tagOf, withFields } from "../fields.ts";
import { revalidate } from "./revalidation.ts";
import type { resultOf, StandardSchema } from "../schema.ts";

/** Smaller numbers are no Unix times in seconds or milliseconds. */
const MIN_TIME = 1e9;
const SHIFT = 1e8;

/** The fields that look like times. */
export const timesIn = (field: unknown, path: Path): readonly Path[] =>
  findFields(field, (one) => timeOf(one) >= MIN_TIME, path);

/** The times that the schema may have set. Without the input, these are all of them. */
export function possibleClocks(
  output: unknown,
  from: { readonly input: unknown; readonly changed: readonly Path[] } | undefined,
): readonly Path[] {
  if (from === undefined) return timesIn(output, []);
  const times: Path[] = [];
  for (const changed of from.changed) {
    for (const path of timesIn(fieldAt(output, changed), changed))
      if (!isSameTime(fieldAt(from.input, path), fieldAt(output, path))) times.push(path);
  }
  return times;
}

/** Whether the schema has only changed the type of a time. */
const isSameTime = (input: unknown, output: unknown): boolean =>
  timeOf(output) === (typeof input === "string" ? Date.parse(input) : timeOf(input)) ||
  (typeof input === "string" && timeOf(output) === Number(input));

/**
 * A transform that reads the clock seems to reproduce its output, until the clock moves on. It
 * differs from a default in that it ignores an earlier time in its input. Undefined if the schema
 * rejects the test.
 */
export function timesSetBy(
  schema: StandardSchema,
  output: unknown,
  times: readonly Path[],
  replaced: readonly Path[],
  validate?: typeof resultOf,
): readonly Path[] | undefined {
  if (times.length === 0) return times;
  const shifted = times.map((path) => [path, earlier(fieldAt(output, path))] as const);
  const result = revalidate(schema, withFields(output, shifted), replaced, validate);
  if (result.type !== "valid") return undefined;
  const distance = (path: Path): number =>
    Math.abs(timeOf(fieldAt(result.value, path)) - timeOf(fieldAt(output, path)));
  return times.filter((path) => distance(path) < SHIFT / 100);
}

function timeOf(field: unknown): number {
  if (typeof field === "string") return /^\d{4}-\d\d-\d\d/.test(field) ? Date.parse(field) : NaN;
  return typeof field === "number" || tagOf(field) === "Date" ? Number(field) : NaN;
}

function earlier(time: unknown): unknown {
  if (typeof time === "string") return `${Number(time.slice(0, 4)) - 4}${time.slice(4)}`;
  return typeof time === "number" ? time - SHIFT : new Date(Number(time) - SHIFT);
}
