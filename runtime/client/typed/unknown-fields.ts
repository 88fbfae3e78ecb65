/**
 * Most schemas leave out the stored fields that they do not know, such as those that a later
 * release of the program has added. A write carries them over from the value that it replaces. It
 * fails if it cannot tell which object of the new value they belong to.
 */
import { pack } from "./built-ins.ts";
import type { PartialRead } from "./codec-call.ts";
import {
  contentOf,
  copyOf,
  define,
  isPlain,
  isSame,
  type Path,
  pathText,
  tagOf,
} from "./fields.ts";
import { accepts, isSchema, type StandardSchema } from "./schema.ts";
import { childrenOf, optionsOf } from "./schema-structure.ts";

type Fields = Readonly<Record<string, unknown>>;

/** One object or list, as it is stored, as the read has returned it, and as it is now written. */
interface Versions<T> {
  readonly stored: T;
  readonly known: T;
  readonly next: T;
}

/** Where it lies. The schema is undefined if its structure is not known. */
interface Place {
  readonly path: Path;
  readonly schema: StandardSchema | undefined;
}

/** Whether `value`, which a schema has made of `stored`, lacks a field or an item of that. */
export const leavesOutFields = (stored: unknown, value: unknown): boolean =>
  firstUnknown(stored, value) !== undefined;

/** `value` with the fields that the read of the replaced value has left out. */
export function withUnknownFields(
  schema: StandardSchema,
  replaced: PartialRead | undefined,
  value: unknown,
): unknown {
  if (replaced === undefined) return value;
  return merged(
    { stored: replaced.stored, known: replaced.value, next: value },
    { path: [], schema },
  );
}

/** The error of a write that would erase what the read has left out. */
export function erasure({ stored, value }: PartialRead, why: string, path: Path = []): Error {
  const field = JSON.stringify(pathText([...path, ...firstUnknown(stored, value)!]));
  return new Error(
    `it would erase the stored field ${field}, which the schema does not know, because ${why}. ` +
      "Upgrade this program, or add the field to the schema. To remove the field on purpose, " +
      "raise `version`",
  );
}

function firstUnknown(stored: unknown, value: unknown): Path | undefined {
  if (stored === value || !isObject(stored) || !isObject(value)) return undefined;
  if (isPlain(stored)) {
    const known = fieldsOf(value);
    if (known === undefined) return undefined;
    for (const name in stored) {
      const field = stored[name];
      if (!Object.hasOwn(known, name)) {
        if (field !== undefined && Object.hasOwn(stored, name)) return [name];
      } else if (isObject(field)) {
        const path = firstUnknown(field, known[name]);
        if (path !== undefined) return [name, ...path];
      }
    }
    return undefined;
  }
  const items = itemsOf(stored);
  const kept = items && itemsOf(value);
  if (items === undefined || kept === undefined) return undefined;
  for (let i = 0; i < items.length; i++) {
    const path = i < kept.length ? firstUnknown(items[i], kept[i]) : [];
    if (path !== undefined) return [i, ...path];
  }
  return undefined;
}

function merged({ stored, known, next }: Versions<unknown>, place: Place): unknown {
  // Whoever removes an object removes all its fields.
  if (!isObject(next) || !leavesOutFields(stored, known)) return next;
  const refuse = (why: string): never => {
    throw erasure({ stored, value: known }, why, place.path);
  };
  const union = place.schema && optionsOf(place.schema);
  const optionOf = (value: unknown): StandardSchema | undefined =>
    union?.find((option) => isSchema(option) && accepts(option, copyOf(value)));
  const schema = union ? optionOf(known) : place.schema;
  if (union && schema !== optionOf(next)) refuse("the write chooses another option of a union");
  const inner = { path: place.path, schema };
  if (isPlain(stored)) {
    const fields = fieldsOf(next) ?? refuse("the write replaces its object");
    return mergedFields({ stored, known: fieldsOf(known as object)!, next: fields }, inner);
  }
  const lists = {
    stored: itemsOf(stored as object)!,
    known: itemsOf(known as object)!,
    next: itemsOf(next) ?? refuse("the write replaces its list"),
  };
  const tag = tagOf(next);
  const items =
    mergedItems(lists, tag === "Map", inner) ?? refuse("the write changes its item of a list");
  return tag === "Set" ? new Set(items) : tag === "Map" ? new Map(items as []) : items;
}

function mergedFields({ stored, known, next }: Versions<Fields>, place: Place): Fields {
  const result = { ...next };
  for (const [name, field] of Object.entries(stored)) {
    if (!Object.hasOwn(known, name)) {
      if (!Object.hasOwn(next, name) && field !== undefined) define(result, name, field);
    } else if (Object.hasOwn(next, name)) {
      const versions = { stored: field, known: known[name], next: next[name] };
      define(result, name, merged(versions, placeOf(place, name)));
    }
  }
  return result;
}

/**
 * An item keeps its unknown fields if it is unchanged, or has the same key in a map. Items may be
 * added, moved or removed. Undefined if one with unknown fields may have been changed instead.
 */
function mergedItems(
  { stored, known, next }: Versions<readonly unknown[]>,
  isMap: boolean,
  place: Place,
): readonly unknown[] | undefined {
  const mergedItem = (item: unknown, from: number): unknown =>
    merged({ stored: stored[from], known: known[from], next: item }, placeOf(place, from));
  // A tuple has left out its last items.
  if (stored.length > known.length)
    return next.length === known.length
      ? [...next.map(mergedItem), ...stored.slice(next.length)]
      : undefined;
  if (!isMap && known.every((item, i) => isSame(item, next[i]))) return next.map(mergedItem);
  const idOf = (item: unknown): string =>
    JSON.stringify(pack(isMap ? (item as unknown[])[0] : item).value);
  const indexes = new Map<string, number[]>();
  known.forEach((item, i) => {
    const id = idOf(item);
    if (indexes.get(id)?.push(i) === undefined) indexes.set(id, [i]);
  });
  const isUniform = (equal: readonly number[]): boolean =>
    equal.every((i) => isSame(stored[i], stored[equal[0]!]));
  const uniform = new Set([...indexes.values()].filter(isUniform));
  const items: unknown[] = [];
  let hasNewItems = false;
  for (const item of next) {
    const equal = indexes.get(idOf(item));
    if (equal !== undefined && !uniform.has(equal)) return undefined;
    const from = equal?.pop();
    hasNewItems ||= from === undefined;
    if (from === undefined) items.push(item);
    else if (!isMap) items.push(mergedItem(item, from));
    else
      items.push(
        mergedEntry({ stored: stored[from], known: known[from], next: item }, placeOf(place, from)),
      );
  }
  const losesFields = [...indexes.values()]
    .flat()
    .some((i) => leavesOutFields(stored[i], known[i]));
  return losesFields && hasNewItems && !isMap ? undefined : items;
}

function mergedEntry(entries: Versions<unknown>, place: Place): unknown {
  const { stored, known, next } = entries as Versions<readonly unknown[]>;
  return [0, 1].map((i) =>
    merged(
      { stored: stored[i], known: known[i], next: next[i] },
      i === 1 ? place : { ...place, schema: undefined },
    ),
  );
}

function placeOf({ path, schema }: Place, name: string | number): Place {
  const child: unknown = schema && childrenOf(schema)?.(name);
  return { path: [...path, name], schema: isSchema(child) ? child : undefined };
}

const isObject = (value: unknown): value is object => typeof value === "object" && value !== null;

/** An instance has the fields of its stored form. */
function fieldsOf(value: object): Fields | undefined {
  if (isPlain(value)) return value;
  const content = tagOf(value) === "Object" ? contentOf(value) : undefined;
  return isPlain(content) ? content : undefined;
}

/** A `Set` and a `Map` have the items of their stored form. */
function itemsOf(value: object): readonly unknown[] | undefined {
  if (Array.isArray(value)) return value;
  if (value instanceof Date) return undefined;
  const tag = tagOf(value);
  return tag === "Set" || tag === "Map" ? [...(value as [])] : undefined;
}
