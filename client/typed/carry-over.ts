/**
 * Decides whether a write may keep the fields that its schema does not know, and from which stored
 * values they come. `unknown-fields.ts` then gives them to their objects.
 */
import type { Key } from "../../engine/base/bytes.ts";
import { keyText } from "../core/bytes.ts";
import { connectionOf } from "../core/connection.ts";
import { isSameDatabase } from "../core/routing/same-database.ts";
import type { CodecCall, Complete } from "./codec-call.ts";
import { copyOf, differences, pathText } from "./fields.ts";
import type { Origin, Recognised } from "./origins.ts";
import { OTHER_PLACE } from "./remedies.ts";
import { resultOf, type StandardSchema } from "./schema.ts";
import { firstUnknown, partsOf, type SchemaRead, unknownNames } from "./stored-objects.ts";
import { fieldText, type Replaced, withUnknownFields } from "./unknown-fields.ts";

/** An encoded value that has not got its unknown fields yet. */
export interface Write {
  readonly prefix: Key;
  readonly version: number | undefined;
  readonly key: Key;
  readonly hasSchema: boolean;
  readonly bytes: Uint8Array;
  readonly recognised: readonly Recognised[];
  /** Decodes with the write's codec. `problem` says why that has failed. */
  readonly read: (bytes: Uint8Array) => { readonly call: CodecCall; readonly problem?: string };
  readonly encodeWith: (complete: Complete) => Uint8Array;
}

/** What one transaction has done with the records that have unknown fields. */
interface Moves {
  /** The keys whose record it has also put under another key. */
  readonly left: Set<Key>;
  /** The keys under which it has put the record of another key. */
  readonly arrived: Set<Key>;
  /** The keys whose unknown fields it has given to a new object. */
  readonly inherited: Set<Key>;
}

const movesByTransaction = new WeakMap<object, Moves>();

/** The bytes to store in place of `old`. They are `write.bytes` if there is nothing to keep. */
export function carryOver(write: Write, old: Uint8Array | undefined, t: object): Uint8Array {
  const { key, bytes } = write;
  const recognised = write.recognised.flatMap((one) => {
    const origins = one.origins.filter((origin) => isAtHome(write, origin, t));
    return origins.length === 0 ? [] : [{ ...one, origins }];
  });
  const call = old && write.hasSchema ? readOfReplaced(write, old) : undefined;
  if (recognised.length === 0 && call?.isPartial !== true) return bytes;
  if ((call ?? write.read(bytes).call).uses > 1)
    throw new Error(
      "it has fields that the schema does not know, and the codec passes several values through " +
        "a schema, so they cannot be told apart: give the whole value one schema",
    );
  const moves = movesOf(t);
  const replaced: Replaced | undefined = call?.read && {
    stored: call.read.stored,
    value: call.read.value,
    key,
    bytes: old!,
    hasArrived: moves.arrived.has(key),
  };
  if (replaced !== undefined) refuseMovedRecord(recognised, replaced);
  const isPutAnew =
    old === undefined &&
    recognised.every(({ origins }) => origins.every(({ source }) => source.key === key));
  const whole = write.encodeWith((schema, value) =>
    readBack(schema, value, withUnknownFields(schema, value, recognised, replaced, isPutAnew)),
  );
  noteMoves(moves, key, recognised, replaced);
  return whole;
}

/** False if the origin's fields are of another version. Throws if they are of another place. */
function isAtHome(write: Write, { source, path }: Origin, t: object): boolean {
  const isSamePlace = source.prefix === write.prefix || source.key === write.key;
  if (write.hasSchema && isSamePlace && isSameDatabase(source.connection, connectionOf(t)))
    return (source.version ?? 1) === (write.version ?? 1);
  const { stored, value } = path.reduce((read, name) => partsOf(read).get(name)!, source.read());
  const object = path.length === 0 ? "a record" : `the object ${JSON.stringify(pathText(path))}`;
  const place = isSamePlace && write.hasSchema ? "keyspace or database" : "collection or subspace";
  throw new Error(
    `it contains ${object} of ${keyText(source.key)}, which has fields that the schema of that ` +
      `read does not know, such as ${JSON.stringify(pathText(firstUnknown(stored, value) ?? []))}. ` +
      `They are never copied to another ${place}. ${OTHER_PLACE}`,
  );
}

/** The read of the replaced value, or undefined if the write need not keep any of its fields. */
function readOfReplaced(write: Write, old: Uint8Array): CodecCall | undefined {
  const { call, problem } = write.read(old);
  if (problem === undefined) return call;
  // The schema cannot say which fields it knows, so the write must have all of them.
  const isLater = (call.storedVersion ?? 0) > (write.version ?? 0);
  const lost = call.read && firstUnknown(call.read.stored, write.read(write.bytes).call.value);
  if (!isLater && lost === undefined) return undefined;
  throw new Error(
    `it may erase fields of the stored value, which this program cannot read (${problem}). ` +
      "To replace that value anyway, delete it first",
  );
}

/**
 * A record whose unknown fields all lie in inner objects has no token itself. If those objects all
 * come from another key and are still in their places, the record may have moved here with them.
 */
function refuseMovedRecord(recognised: readonly Recognised[], replaced: Replaced): void {
  const [name] = recognised[0]?.path.length === 0 ? [] : unknownNames(replaced);
  if (name === undefined) return;
  const isOwn = ({ source }: Origin): boolean => source.key === replaced.key;
  if (recognised.some(({ origins }) => origins.some(isOwn))) return;
  const [moved] = recognised.flatMap(({ path, origins }) =>
    origins.filter((origin) => origin.path[0] === path[0]),
  );
  if (moved !== undefined)
    throw new Error(
      `it may be the record of ${keyText(moved.source.key)}, which would get ${fieldText([name])}. ` +
        "To keep that field, put a copy such as { ...record } of this key's own record. " +
        "To remove it, delete this key before the put",
    );
}

/** The schema of the write may know a field that the schema of the read has left out. */
function readBack(schema: StandardSchema, value: unknown, content: unknown): unknown {
  const { issues, value: read } = resultOf(schema, copyOf(content));
  const changed = issues === undefined ? differences(value, read)[0] : [];
  if (changed === undefined) return content;
  throw new Error(
    `its read has left out fields that this schema would ${issues ? "reject" : `return, such as ${JSON.stringify(pathText(changed))}`}. ` +
      "To keep them, read the record with this schema. To remove them, put structuredClone(value)",
  );
}

function movesOf(t: object): Moves {
  const known = movesByTransaction.get(t);
  if (known !== undefined) return known;
  const moves: Moves = { left: new Set(), arrived: new Set(), inherited: new Set() };
  if ("commit" in t) movesByTransaction.set(t, moves);
  return moves;
}

/**
 * A record without unknown fields is a plain object, like one from a form. If it took the place of
 * a record that moves away, as in a swap, it would get the fields of that record.
 */
function noteMoves(
  { left, arrived, inherited }: Moves,
  key: Key,
  recognised: readonly Recognised[],
  replaced: SchemaRead | undefined,
): void {
  const leaving = recognised
    .flatMap(({ origins }) => origins)
    .filter(({ source, path }) => path.length === 0 && source.key !== key)
    .map(({ source }) => source.key);
  const isNew = recognised[0]?.path.length !== 0;
  const [name] = isNew && replaced ? unknownNames(replaced) : [];
  const both =
    name !== undefined && left.has(key) ? key : leaving.find((one) => inherited.has(one));
  if (both !== undefined)
    throw new Error(
      `the transaction puts the record of ${keyText(both)} under another key, and a new object ` +
        `in its place, so two records would have ${both === key ? fieldText([name!]) : "the fields that the schema does not know"}. ` +
        "If the record moves, delete its old key before the puts. If it is copied, update it " +
        "with { ...record, ...changes }",
    );
  for (const one of leaving) left.add(one);
  if (name !== undefined) inherited.add(key);
  if (!isNew && leaving.length > 0) arrived.add(key);
  else if (!isNew) arrived.delete(key);
}
