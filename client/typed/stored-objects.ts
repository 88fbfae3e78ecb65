/** Compares a stored value with what a schema has made of it, object by object. */
import { pack } from "./built-ins.ts";
import { contentOf, fieldAt, isPlain, type Path, tagOf } from "./fields.ts";

export type Fields = Readonly<Record<string, unknown>>;

/** A value or a part of one, as it is stored and as the schema has returned it. */
export interface SchemaRead {
  readonly stored: unknown;
  readonly value: unknown;
}

export const isObject = (value: unknown): value is object =>
  typeof value === "object" && value !== null;

/** An instance has the fields of its stored form. */
export function fieldsOf(value: unknown): Fields | undefined {
  if (isPlain(value)) return value;
  const content = isObject(value) && tagOf(value) === "Object" ? contentOf(value) : undefined;
  return isPlain(content) ? content : undefined;
}

/** A `Set` and a `Map` have the items of their stored form. */
export function itemsOf(value: unknown): readonly unknown[] | undefined {
  if (Array.isArray(value)) return value;
  if (!isObject(value) || value instanceof Date) return undefined;
  const tag = tagOf(value);
  return tag === "Set" || tag === "Map" ? [...(value as [])] : undefined;
}

/** A list of the same kind as `model`. */
export function listLike(model: unknown, items: readonly unknown[]): object {
  const tag = tagOf(model);
  return tag === "Set" ? new Set(items) : tag === "Map" ? new Map(items as []) : items;
}

/** The fields or items that both the stored object and the schema's result have. */
export function partsOf({ stored, value }: SchemaRead): Map<Path[number], SchemaRead> {
  const parts = new Map<Path[number], SchemaRead>();
  if (isPlain(stored)) {
    for (const [name, field] of Object.entries(fieldsOf(value) ?? {}))
      if (Object.hasOwn(stored, name)) parts.set(name, { stored: stored[name], value: field });
    return parts;
  }
  const items = itemsOf(stored) ?? [];
  for (const [i, item] of (itemsOf(value) ?? []).slice(0, items.length).entries())
    parts.set(i, { stored: items[i], value: item });
  return parts;
}

/** The fields of the object itself that the schema has left out, or the last items of a tuple. */
export function unknownNames({ stored, value }: SchemaRead): Path {
  if (isPlain(stored)) {
    const known = fieldsOf(value) ?? stored;
    return Object.keys(stored).filter(
      (name) => !Object.hasOwn(known, name) && stored[name] !== undefined,
    );
  }
  const items = itemsOf(stored) ?? [];
  return [...items.keys()].slice(itemsOf(value)?.length ?? items.length);
}

/** Equal for objects whose `unknownNames` have the same values. */
export const unknownId = (read: SchemaRead): string =>
  contentId(
    unknownNames(read)
      .toSorted((a, b) => (a < b ? -1 : 1))
      .map((name) => [name, fieldAt(read.stored, [name])]),
  );

/** `read` and all objects in it, with their places. */
export function* objectsIn(
  read: SchemaRead,
  path: Path = [],
  parts: typeof partsOf = partsOf,
): Generator<readonly [Path, SchemaRead], void> {
  yield [path, read];
  for (const [name, part] of parts(read))
    if (isObject(part.stored)) yield* objectsIn(part, [...path, name], parts);
}

/** The names of all fields that the schema has left out, with `*` for each position in a list. */
export function allUnknown(read: SchemaRead, prefix: string = ""): string[] {
  const nameOf = (name: Path[number]): string => prefix + (typeof name === "string" ? name : "*");
  const inner = [...partsOf(read)].flatMap(([name, part]) =>
    isObject(part.stored) ? allUnknown(part, `${nameOf(name)}.`) : [],
  );
  return [...new Set([...unknownNames(read).map(nameOf), ...inner])];
}

/** Equal for values that are stored alike, since one schema gives its fields one order. */
export const contentId = (value: unknown): string => JSON.stringify(pack(value).value);

/** Whether `value`, which a schema has made of `stored`, lacks a field or an item of that. */
export const leavesOutFields = (stored: unknown, value: unknown): boolean =>
  firstUnknown(stored, value) !== undefined;

/** The first field at any depth that the schema has left out, except within `skipped` objects. */
export function firstUnknown(
  stored: unknown,
  value: unknown,
  skipped?: ReadonlySet<unknown>,
): Path | undefined {
  if (stored === value || !isObject(stored) || !isObject(value) || skipped?.has(stored))
    return undefined;
  if (isPlain(stored)) {
    const known = fieldsOf(value);
    if (known === undefined) return undefined;
    for (const name in stored) {
      const field = stored[name];
      if (!Object.hasOwn(known, name)) {
        if (field !== undefined && Object.hasOwn(stored, name)) return [name];
      } else if (isObject(field)) {
        const path = firstUnknown(field, known[name], skipped);
        if (path !== undefined) return [name, ...path];
      }
    }
    return undefined;
  }
  const items = itemsOf(stored);
  const kept = items && itemsOf(value);
  if (items === undefined || kept === undefined) return undefined;
  for (let i = 0; i < items.length; i++) {
    const path = i < kept.length ? firstUnknown(items[i], kept[i], skipped) : [];
    if (path !== undefined) return [i, ...path];
  }
  return undefined;
}
