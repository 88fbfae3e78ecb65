/**
 * A transform that reads the clock seems to reproduce its result, until the clock moves on. It
 * differs from a default in that it ignores an earlier time in its input.
 */
import { fieldSchemas } from "./field-schemas.ts";
import { copyOf, fieldAt, findFields, type Path, setField, tagOf } from "./fields.ts";
import { resultOf, type StandardSchema } from "./schema.ts";
import { traitsOf } from "./schema-traits.ts";

/** Smaller numbers are no Unix times in seconds or milliseconds. */
const MIN_TIME = 1e9;
/** More than a day in either unit. */
const SHIFT = 1e8;

/** A time among the `changed` fields of `value` that the schema sets whatever its input says. */
export function fieldFromClock(
  schema: StandardSchema,
  given: unknown,
  value: unknown,
  changed: readonly Path[],
): Path | undefined {
  if (changed.length === 0 || !traitsOf(schema).replacesValues) return undefined;
  const times = changed
    .flatMap((path) => findFields(fieldAt(value, path), (one) => timeOf(one) >= MIN_TIME, path))
    .filter((path) => timeOf(fieldAt(value, path)) !== timeOf(fieldAt(given, path)));
  for (const field of fieldSchemas(schema, value, times)) {
    if (!traitsOf(field.schema).replacesValues) continue;
    const found = ignoredTime(field.schema, field.value, field.paths);
    if (found !== undefined) return [...field.path, ...found];
  }
  return undefined;
}

function ignoredTime(
  schema: StandardSchema,
  value: unknown,
  times: readonly Path[],
): Path | undefined {
  let shifted = copyOf(value);
  for (const path of times) shifted = setField(shifted, path, earlier(fieldAt(value, path)));
  try {
    const { issues, value: result } = resultOf(schema, shifted);
    const distance = (path: Path): number =>
      Math.abs(timeOf(fieldAt(result, path)) - timeOf(fieldAt(value, path)));
    return issues === undefined ? times.find((path) => distance(path) < SHIFT / 100) : undefined;
  } catch {
    return undefined;
  }
}

function timeOf(field: unknown): number {
  if (typeof field === "string") return /^\d{4}-\d\d-\d\d/.test(field) ? Date.parse(field) : NaN;
  return typeof field === "number" || tagOf(field) === "Date" ? Number(field) : NaN;
}

/** Four years keep a leap day valid. */
function earlier(time: unknown): unknown {
  if (typeof time === "string") return `${Number(time.slice(0, 4)) - 4}${time.slice(4)}`;
  return typeof time === "number" ? time - SHIFT : new Date(Number(time) - SHIFT);
}
