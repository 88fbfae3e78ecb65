/**
 * A transform that reads the clock seems to reproduce its result, until the clock moves on. It
 * differs from a default, and from a time that is computed from another one, in that it ignores
 * earlier times in its input.
 */
import { fieldSchemas } from "./field-schemas.ts";
import { copyOf, fieldAt, findFields, type Path, setField, tagOf } from "./fields.ts";
import { type StandardSchema, validated } from "./schema.ts";
import { traitsOf } from "./schema-traits.ts";

const DAY_MS = 86_400_000;
/** A number farther from the present, such as a large total, is not taken for a Unix time. */
const MAX_DISTANCE_MS = 366 * DAY_MS;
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
    const read = (input: unknown): unknown => validated(field.schema, input);
    const ignored = ignoredTimes(read, field.value, field.paths, field.paths) ?? [];
    if (ignored.length === 0) continue;
    const [found] =
      ignoredTimes(read, field.value, ignored, findFields(field.value, isTime)) ?? ignored;
    if (found !== undefined) return [...field.path, ...found];
  }
  return undefined;
}

/** A present time of `value` that `readBack` returns only because it takes it from the clock. */
export function unstoredTime(
  readBack: (input: unknown) => unknown,
  value: unknown,
): Path | undefined {
  const times = findFields(value, isTime);
  const present = times.filter((path) => isNear(fieldAt(value, path), DAY_MS));
  return present.length === 0 ? undefined : ignoredTimes(readBack, value, present, times)?.[0];
}

/**
 * The fields among `times` that stay as they are when the input has earlier values at `moved`.
 * Undefined if `read` rejects that input.
 */
function ignoredTimes(
  read: (input: unknown) => unknown,
  value: unknown,
  times: readonly Path[],
  moved: readonly Path[],
): readonly Path[] | undefined {
  let shifted = copyOf(value);
  for (const path of moved) shifted = setField(shifted, path, earlier(fieldAt(value, path)));
  try {
    const result = read(shifted);
    const distance = (path: Path): number =>
      Math.abs(timeOf(fieldAt(result, path)) - timeOf(fieldAt(value, path)));
    return times.filter((path) => distance(path) < SHIFT / 100);
  } catch {
    return undefined;
  }
}

const isTime = (field: unknown): boolean =>
  isNear(field, typeof field === "number" ? MAX_DISTANCE_MS : Infinity);

/** A number may be in seconds or milliseconds. */
const isNear = (field: unknown, distanceMs: number): boolean =>
  [1, 1000].some((unit) => Math.abs(unit * timeOf(field) - Date.now()) < distanceMs);

function timeOf(field: unknown): number {
  if (typeof field === "string") return /^\d{4}-\d\d-\d\d/.test(field) ? Date.parse(field) : NaN;
  return typeof field === "number" || tagOf(field) === "Date" ? Number(field) : NaN;
}

/** Four years keep a leap day valid. */
function earlier(time: unknown): unknown {
  if (typeof time === "string") return `${Number(time.slice(0, 4)) - 4}${time.slice(4)}`;
  return typeof time === "number" ? time - SHIFT : new Date(Number(time) - SHIFT);
}
