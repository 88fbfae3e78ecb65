/**
 * Warns of a write that erases a stored field, because the read before it has dropped that field.
 * A schema does so with the fields that a later release of the program has added. A write counts if
 * it has the key that was read, or the very object that the read has returned.
 */
import { type Key, keyFromBytes } from "../../../engine/base/bytes.ts";
import { keyText } from "../../../engine/client/bytes.ts";
import type { CodecCall } from "./codec-call.ts";
import { fieldAt, isPlain, type Path, pathText, tagOf } from "./fields.ts";
import type { StandardSchema } from "./schema.ts";

/** After reads of more keys have dropped fields, a write to any key counts. */
const MAX_KEYS = 1000;
/** A transform may change the stored value in place, and give it a cycle. */
const MAX_DEPTH = 1000;

/** The first field that a read has dropped. */
interface Dropped {
  readonly key: Key;
  readonly path: Path;
}

/** Mutable. */
interface Reads {
  readonly byKey: Map<Key, Dropped>;
  readonly byResult: WeakMap<object, Dropped>;
  ofAnyKey: Dropped | undefined;
}

/** By schema, because a program may make a subspace for each request. */
const READS = new WeakMap<StandardSchema, Reads>();
/** The codecs of the subspaces that have warned. */
const WARNED = new WeakSet<object>();

/** Notes that a read with `schema` has made `result` of `stored`. */
export function noteRead(
  schema: StandardSchema,
  call: CodecCall,
  stored: unknown,
  result: unknown,
): void {
  const path = firstDropped(stored, result, 0);
  if (path === undefined || WARNED.has(call.codec)) return;
  let reads = READS.get(schema);
  if (reads === undefined) {
    reads = { byKey: new Map(), byResult: new WeakMap(), ofAnyKey: undefined };
    READS.set(schema, reads);
  }
  if (reads.ofAnyKey !== undefined) return;
  const dropped = { key: keyFromBytes(call.key), path };
  reads.byKey.set(dropped.key, dropped);
  reads.byResult.set(result as object, dropped);
  if (reads.byKey.size <= MAX_KEYS) return;
  reads.ofAnyKey = dropped;
  reads.byKey.clear();
}

/** `stored` decodes what the write of `given` stores. */
export function warnIfErased(
  schema: StandardSchema,
  call: CodecCall,
  given: unknown,
  stored: () => unknown,
): void {
  const reads = READS.get(schema);
  if (reads === undefined || WARNED.has(call.codec)) return;
  const key = keyFromBytes(call.key);
  const dropped = reads.byKey.get(key) ?? reads.byResult.get(given as object) ?? reads.ofAnyKey;
  // A value that is stored as its input keeps the fields that each read converts.
  if (dropped === undefined || fieldAt(stored(), dropped.path) !== undefined) return;
  WARNED.add(call.codec);
  reads.byKey.delete(key);
  reads.ofAnyKey = undefined;
  process.emitWarning(
    `a read of key ${keyText(dropped.key)} has dropped the stored field ` +
      `${JSON.stringify(pathText(dropped.path))}, so writing the value back erases that field. ` +
      "Add it to the schema, or upgrade this program. To remove a field on purpose, raise " +
      "`version` in the subspace",
    "RutileWarning",
  );
}

function firstDropped(stored: unknown, result: unknown, depth: number): Path | undefined {
  if (stored === result || !isObject(stored) || !isObject(result) || depth === MAX_DEPTH)
    return undefined;
  if (isPlain(stored)) {
    for (const name in stored) {
      const field = stored[name];
      if (!Object.hasOwn(result, name)) {
        if (field !== undefined && Object.hasOwn(stored, name)) return [name];
      } else if (isObject(field)) {
        const path = firstDropped(field, Reflect.get(result, name), depth + 1);
        if (path !== undefined) return [name, ...path];
      }
    }
    return undefined;
  }
  const items = itemsOf(stored);
  const kept = items && itemsOf(result);
  if (items === undefined || kept === undefined) return undefined;
  for (let i = 0; i < items.length; i++) {
    const path = i < kept.length ? firstDropped(items[i], kept[i], depth + 1) : [];
    if (path !== undefined) return [i, ...path];
  }
  return undefined;
}

const isObject = (value: unknown): value is object => typeof value === "object" && value !== null;

/** A `Set` and a `Map` have the items of their stored form. */
function itemsOf(value: object): readonly unknown[] | undefined {
  if (Array.isArray(value)) return value;
  if (value instanceof Date) return undefined;
  const tag = tagOf(value);
  return tag === "Set" || tag === "Map" ? [...(value as [])] : undefined;
}
