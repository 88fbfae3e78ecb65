/**
 * A transform that reads the clock seems to reproduce its result, until the clock moves on. It
 * differs from a default, and from a time that is computed from another one, in that it ignores
 * earlier times in its input.
 */
import { type FieldSchema, fieldSchemas } from "./field-schemas.ts";
import { copyOf, fieldAt, findFields, type Path, setField, tagOf } from "./fields.ts";
import { resultOf, type StandardSchema } from "./schema.ts";
import { traitsOf } from "./schema-traits.ts";

/** A number farther from the present, such as a large total, is not taken for a Unix time. */
const MAX_DISTANCE_MS = 366 * 86_400_000;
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
    .flatMap((path) => findFields(fieldAt(value, path), isTime, path))
    .filter((path) => timeOf(fieldAt(value, path)) !== timeOf(fieldAt(given, path)));
  for (const field of fieldSchemas(schema, value, times)) {
    if (!traitsOf(field.schema).replacesValues) continue;
    const ignored = ignoredTimes(field, field.paths, field.paths) ?? [];
    if (ignored.length === 0) continue;
    const [found] = ignoredTimes(field, ignored, findFields(field.value, isTime)) ?? ignored;
    if (found !== undefined) return [...field.path, ...found];
  }
  return undefined;
}

/**
 * Those of `times` that stay as they are if the input has earlier values at `moved`. Undefined if
 * the schema rejects that input.
 */
function ignoredTimes(
  { schema, value }: FieldSchema,
  times: readonly Path[],
  moved: readonly Path[],
): readonly Path[] | undefined {
  let shifted = copyOf(value);
  for (const path of moved) shifted = setField(shifted, path, earlier(fieldAt(value, path)));
  try {
    const { issues, value: result } = resultOf(schema, shifted);
    const distance = (path: Path): number =>
      Math.abs(timeOf(fieldAt(result, path)) - timeOf(fieldAt(value, path)));
    return issues === undefined ? times.filter((path) => distance(path) < SHIFT / 100) : undefined;
  } catch {
    return undefined;
  }
}

function isTime(field: unknown): boolean {
  if (typeof field !== "number") return !Number.isNaN(timeOf(field));
  return [field, 1000 * field].some((ms) => Math.abs(ms - Date.now()) < MAX_DISTANCE_MS);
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
