/** Copies of a value that differ from it in one place. */

export type Variant = readonly [path: string, value: unknown];

/** At most this many items of a list are changed. Tuples are shorter. */
const MOST_ITEMS = 16;

/**
 * `replacements` gives the other values for one field. `key` is its index or its name.
 */
export function variantsOf(
  value: unknown,
  replacements: (field: unknown, key: string | number) => readonly unknown[],
): Variant[] {
  if (typeof value !== "object" || value === null || value instanceof Uint8Array) return [];
  const fields: [string | number, unknown][] = Array.isArray(value)
    ? [...value.slice(0, MOST_ITEMS).entries()]
    : Object.entries(value);
  const copyWith = (key: string | number, field: unknown): unknown =>
    Array.isArray(value) ? value.with(Number(key), field) : { ...value, [key]: field };
  return fields.flatMap(([key, field]) =>
    [
      ...replacements(field, key).map((other): Variant => ["", other]),
      ...variantsOf(field, replacements),
    ].map(([path, other]): Variant => [`.${key}${path}`, copyWith(key, other)]),
  );
}
