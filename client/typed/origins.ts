/**
 * Lets a write recognise the objects of a read that had fields which the schema does not know.
 *
 * Each such object gets an enumerable symbol, because a spread copies
 * symbols. The symbol's value is an empty token, so the unknown fields never print. Objects with
 * different unknown fields get different symbols, so `{ ...a, ...b }` keeps those of both.
 */
import type { Key } from "../../engine/base/bytes.ts";
import { INTERNALS } from "../core/reads/internals.ts";
import { define, differences, fieldAt, isPlain, MAX_PLAIN_DEPTH, type Path } from "./fields.ts";
import { fieldsOf, isObject, itemsOf, leavesOutFields, listLike } from "./stored-objects.ts";
import { partsOf, type SchemaRead, unknownNames } from "./stored-objects.ts";

/** A stored value that a read has returned without some of its fields. */
export interface Source {
  readonly version: number | undefined;
  /** Whether a migration has returned the fields. No write keeps those. */
  readonly isMigrated: boolean;
  /** The result of `connectionOf` for the reader. */
  readonly connection: object | undefined;
  readonly key: Key;
  readonly bytes: Uint8Array;
  /** Decodes the bytes again, because the program may have changed the first result. */
  readonly read: () => SchemaRead;
}

/** Where an object has been read. */
export interface Origin {
  readonly source: Source;
  readonly path: Path;
}

/** An object of a written value that a read has returned, or a spread copy of such objects. */
export interface Recognised {
  /** The object's place in the stored value. */
  readonly path: Path;
  readonly origins: readonly Origin[];
  /** The fields that the program has given the object. */
  readonly names: readonly string[];
}

interface Registry {
  /** By token, or by the object itself if that is a frozen instance of a class. */
  readonly origins: WeakMap<object, Origin>;
  /** Until a read has left out a field, no write needs to look for tokens. */
  isUsed: boolean;
}

/** All tokens are deeply equal, and so are two reads of one value. */
class UnknownFields {
  /** Libraries that copy or wrap objects leave those with a tag of their own alone. */
  get [Symbol.toStringTag](): string {
    return "UnknownFields";
  }
}

/** Two copies of the package may read and write the same objects. */
const REGISTRY: unique symbol = Symbol.for(`${INTERNALS.description}/origins`);
const registry = ((globalThis as { [REGISTRY]?: Registry })[REGISTRY] ??= {
  origins: new WeakMap(),
  isUsed: false,
});

export const SYMBOL_NAME = "unknown fields";
/** By the names of the unknown fields. Forgetting one only makes another symbol for them. */
const symbols = new Map<string, symbol>();
const MAX_SYMBOLS = 1024;
/** `mayHaveOrigins` gives up after so many objects, because they may form a cycle. */
const MAX_VISITS = 10_000;

/** `read.value` with tokens. Its objects are copied, because a schema may return shared ones. */
export function withOrigins(read: SchemaRead, source: Source, path: Path = []): unknown {
  const { stored, value } = read;
  if (!isObject(value) || !leavesOutFields(stored, value)) return value;
  const items = itemsOf(value);
  const copy = items ? [...items] : isPlain(value) ? copyOfFields(value) : value;
  for (const [name, part] of partsOf(read)) {
    if (!isObject(part.value)) continue;
    const inner = withOrigins(part, source, [...path, name]);
    if (inner === part.value) continue;
    if (copy !== value) define(copy as {}, name, inner);
    else if (Reflect.get(copy, name) === part.value) Reflect.set(copy, name, inner);
  }
  const result = items ? listLike(value, copy as []) : copy;
  const names = unknownNames(read);
  if (names.length > 0) {
    const token = Object.freeze(new UnknownFields());
    const holder = Reflect.set(result, symbolFor(names), token) ? token : result;
    registry.origins.set(holder, { source, path });
    registry.isUsed = true;
  }
  return Object.isFrozen(value) ? Object.freeze(result) : result;
}

/** A quick test before `recognisedIn`. It may be true without cause. */
export function mayHaveOrigins(given: unknown): boolean {
  let visits = 0;
  function visit(value: unknown, depth: number): boolean {
    if (!isObject(value) || ArrayBuffer.isView(value)) return false;
    if (++visits > MAX_VISITS || depth > MAX_PLAIN_DEPTH || originsOf(value).length > 0)
      return true;
    return (itemsOf(value) ?? Object.values(value)).some((child) => visit(child, depth + 1));
  }
  return registry.isUsed && visit(given, 0);
}

/**
 * The objects with origins in `given`, by their places in `result`, which is the value as it will
 * be read. If the schema `mayReorder` a list, an item is found by its content.
 */
export function recognisedIn(given: unknown, result: unknown, mayReorder: boolean): Recognised[] {
  const found: Recognised[] = [];
  function visit(value: unknown, written: unknown, path: Path): void {
    if (!isObject(value) || !isObject(written) || ArrayBuffer.isView(value)) return;
    const origins = originsOf(value);
    if (origins.length > 0) found.push({ path, origins, names: Object.keys(value) });
    const [items, kept] = [itemsOf(value), itemsOf(written)];
    if (items !== undefined && kept !== undefined) {
      for (const [i, item] of items.entries()) {
        if (!isObject(item)) continue;
        const at = mayReorder && mayHaveOrigins(item) ? placeOf(item, i, kept) : i;
        visit(item, kept[at], [...path, at]);
      }
      return;
    }
    const fields = fieldsOf(value) ?? {};
    for (const [name, field] of Object.entries(fieldsOf(written) ?? {}))
      visit(fields[name], field, [...path, name]);
  }
  visit(given, result, []);
  return found;
}

function originsOf(value: object): Origin[] {
  const tokens = Object.getOwnPropertySymbols(value).map((symbol) => Reflect.get(value, symbol));
  return [value, ...(tokens as object[])].flatMap((one) => registry.origins.get(one) ?? []);
}

function placeOf(item: unknown, index: number, kept: readonly unknown[]): number {
  const at = resembles(item, kept[index]) ? index : kept.findIndex((one) => resembles(item, one));
  if (at >= 0) return at;
  throw new Error(
    "the schema changes or removes an item of a list that has fields which it does not know: " +
      "add those fields to the schema, or apply its transform before the put",
  );
}

/** Whether a schema can have made `result` of `given` by defaults, trimming or a change of case. */
const resembles = (given: unknown, result: unknown): boolean =>
  isObject(result) &&
  differences(given, result).every((path) => {
    const [a, b] = [fieldAt(given, path), fieldAt(result, path)];
    if (typeof a !== "string" || typeof b !== "string") return a === undefined || b === undefined;
    return a.trim().toUpperCase() === b.trim().toUpperCase();
  });

function symbolFor(names: Path): symbol {
  const id = names.join("\0");
  if (!symbols.has(id)) {
    if (symbols.size === MAX_SYMBOLS) symbols.clear();
    symbols.set(id, Symbol(SYMBOL_NAME));
  }
  return symbols.get(id)!;
}

const copyOfFields = (object: object): object =>
  Object.getPrototypeOf(object) === null
    ? Object.assign(Object.create(null) as object, object)
    : { ...object };
