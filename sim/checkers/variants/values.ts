/** Copies of a value that differ from it in one place. */

export type Variant = readonly [path: string, value: unknown];

/** Of a list, only so many items are changed. Tuples are shorter. */
const MOST_ITEMS = 16;

/**
 * `replacements` gives the other values for one part. `key` is its index or the name of its field.
 */
export function variantsOf(
  value: unknown,
  replacements: (part: unknown, key: string | number) => readonly unknown[],
): Variant[] {
  if (typeof value !== "object" || value === null || value instanceof Uint8Array) return [];
  const parts: [string | number, unknown][] = Array.isArray(value)
    ? [...value.slice(0, MOST_ITEMS).entries()]
    : Object.entries(value);
  const copyWith = (key: string | number, part: unknown): unknown =>
    Array.isArray(value) ? value.with(Number(key), part) : { ...value, [key]: part };
  return parts.flatMap(([key, part]) =>
    [
      ...replacements(part, key).map((other): Variant => ["", other]),
      ...variantsOf(part, replacements),
    ].map(([path, other]): Variant => [`.${key}${path}`, copyWith(key, other)]),
  );
}
