/**
 * Any value of the engine for people: its fields by name, any field by its path, all of it in a
 * line, and what differs between two. Persistent trees are shown as the maps that they are.
 */
import { readSafeU64 } from "../../../engine/base/big-endian.ts";
import { escaped, type Key, keyToBytes } from "../../../engine/base/bytes.ts";
import * as idMap from "../../../engine/base/id-map.ts";
import * as tree from "../../../engine/base/tree.ts";
import { Node } from "../../../engine/base/tree-node.ts";
import { quotedKey, storedTupleText } from "../../base/trace/key-text.ts";

/** Characters of a line: more is to be looked at field by field. */
const MOST_LENGTH = 400;

/** What a value consists of, by name; nothing where it is one thing. */
export function* membersOf(value: unknown): Generator<readonly [name: string, field: unknown]> {
  if (typeof value !== "object" || value === null || value instanceof Uint8Array) return;
  if (isTree(value)) {
    for (const [key, field] of tree.entries(value)) yield [keyText(key), field];
  } else if (isIdMap(value)) {
    for (const [id, field] of idMap.entries(value)) yield [String(id), field];
  } else if (value instanceof Map) {
    for (const [key, field] of value) yield [String(key), field];
  } else {
    // Functions are tools that a state carries with it, and say nothing.
    yield* Object.entries(value).filter(([, field]) => typeof field !== "function");
  }
}

const isTree = (value: object): value is tree.Tree<unknown> =>
  "root" in value && value.root instanceof Node;

const isIdMap = (value: object): value is idMap.IdMap<unknown> =>
  "width" in value && "slots" in value && "items" in value;

/** An id where the key may be one (`idKey`). */
function keyText(key: Key): string {
  if (key === "") return '""';
  const tuple = storedTupleText(key);
  if (tuple !== undefined) return tuple;
  const id = key.length === 8 ? readSafeU64(keyToBytes(key), 0) : undefined;
  return id === undefined ? escaped(key) : String(id);
}

/**
 * Follows a path as far as there are such fields, with a dot or a space between their names. `rest`
 * is what it says beyond that.
 */
export function follow(
  value: unknown,
  path: string,
): { readonly value: unknown; readonly rest: string } {
  for (const [name, field] of membersOf(value)) {
    const isNext = path.startsWith(name) && /^([. ]|$)/.test(path.slice(name.length));
    if (isNext) return follow(field, path.slice(name.length + 1));
  }
  return { value, rest: path };
}

/** A value in a line, with `…` where it would be longer than `most` characters. */
export function textOf(value: unknown, most: number = MOST_LENGTH): string {
  if (value instanceof Uint8Array) {
    return `${value.length} bytes "${escaped(value.subarray(0, Math.max(0, most)))}"`;
  }
  if (typeof value === "string") return /^\w+$/.test(value) ? value : quotedKey(value as Key);
  if (typeof value !== "object" || value === null) return String(value);
  const [open, close] = Array.isArray(value) ? "[]" : "{}";
  let text = open as string;
  for (const [name, field] of membersOf(value)) {
    if (text.length >= most) return `${text.slice(0, most)}…`;
    if (text !== open) text += ", ";
    if (open === "{") text += `${name}: `;
    text += textOf(field, most - text.length);
  }
  return text + close;
}

/**
 * A line for each place at which two values differ. Fields that both have in common by reference
 * are passed over, so that this takes little for two states of one server.
 */
export function* changesOf(before: unknown, after: unknown, path: string): Generator<string> {
  if (Object.is(before, after)) return;
  if (Array.isArray(before) && Array.isArray(after) && before.length !== after.length) {
    // Places have moved: who was there and who is tells more.
    const [was, is] = [new Set<unknown>(before), new Set<unknown>(after)];
    for (const field of was) if (!is.has(field)) yield `${path}: gone, was ${textOf(field)}`;
    for (const field of is) if (!was.has(field)) yield `${path}: new, ${textOf(field)}`;
    return;
  }
  const [was, is] = [new Map(membersOf(before)), new Map(membersOf(after))];
  if (was.size === 0 || is.size === 0) {
    const [old, now] = [textOf(before), textOf(after)];
    if (old !== now) yield `${path}: ${old} → ${now}`;
    return;
  }
  for (const [name, field] of was) {
    if (is.has(name)) yield* changesOf(field, is.get(name), `${path}.${name}`);
    else yield `${path}.${name}: gone, was ${textOf(field)}`;
  }
  for (const [name, field] of is) {
    if (!was.has(name)) yield `${path}.${name}: new, ${textOf(field)}`;
  }
}
