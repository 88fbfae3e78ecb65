/**
 * Decides whether a write may keep the fields that its schema does not know. `unknown-fields.ts`
 * then gives them to their objects.
 *
 * **Laws.**
 * 1. Unknown fields never leave their key.
 * 2. They vanish only with their own object, or on request.
 */
import type { Key } from "../../engine/base/bytes.ts";
import { keyText } from "../core/bytes.ts";
import { connectionOf } from "../core/connection.ts";
import { isSameDatabase } from "../core/routing/same-database.ts";
import type { CodecCall, Complete } from "./codec-call.ts";
import { copyOf, differences, pathText } from "./fields.ts";
import type { Origin, Recognised } from "./origins.ts";
import { CLONE, OTHER_PLACE } from "./remedies.ts";
import { resultOf, type StandardSchema } from "./schema.ts";
import { asLastPut, notePut, refuseReusedKey } from "./stale-reads.ts";
import { firstUnknown, partsOf, type SchemaRead } from "./stored-objects.ts";
import { fieldText, type Replaced, withUnknownFields } from "./unknown-fields.ts";

/** An encoded value that has not got its unknown fields yet. */
export interface Write {
  readonly version: number | undefined;
  readonly key: Key;
  readonly hasSchema: boolean;
  readonly bytes: Uint8Array;
  readonly recognised: readonly Recognised[];
  /** The remedy for a field that a migration returns and the schema leaves out. */
  readonly ifStripped: string;
  /** Decodes with the write's codec. `problem` says why that has failed. */
  readonly read: (bytes: Uint8Array) => { readonly call: CodecCall; readonly problem?: string };
  readonly encodeWith: (complete: Complete) => Uint8Array;
}

/** The bytes to store in place of `old`. They are `write.bytes` if there is nothing to keep. */
export function carryOver(write: Write, old: Uint8Array | undefined, t: object): Uint8Array {
  const { bytes, recognised } = write;
  for (const { origins } of recognised) for (const one of origins) checkOrigin(write, one, t);
  const call = old && write.hasSchema ? readOfReplaced(write, old) : undefined;
  if (recognised.length === 0 && call?.isPartial !== true) return bytes;
  if (call?.isMigrated === true && call.isPartial) throw strippedError(write, call.read!);
  if ((call ?? write.read(bytes).call).uses > 1)
    throw new Error(
      "it has fields that the schema does not know, and the codec passes several values through " +
        "a schema, so they cannot be told apart: give the whole value one schema",
    );
  const replaced: Replaced | undefined = call?.read && {
    stored: call.read.stored,
    value: call.read.value,
    bytes: old!,
  };
  return write.encodeWith((schema, value) => {
    const objects = replaced ? asLastPut(recognised, replaced) : recognised;
    if (replaced !== undefined) refuseReusedKey(objects, replaced, value);
    const content = readBack(schema, value, withUnknownFields(schema, value, objects, replaced));
    notePut({ value, recognised }, replaced);
    return content;
  });
}

/** Throws unless the origin's fields are of this key, and can be stored in this version. */
function checkOrigin(write: Write, { source, path }: Origin, t: object): void {
  const isHere = source.key === write.key && isSameDatabase(source.connection, connectionOf(t));
  const isSameForm = write.hasSchema && (source.version ?? 1) === (write.version ?? 1);
  if (isHere && isSameForm && !source.isMigrated) return;
  if (isHere && isSameForm) throw strippedError(write, source.read());
  const { stored, value } = path.reduce((read, name) => partsOf(read).get(name)!, source.read());
  const object = path.length === 0 ? "the record" : `the object ${JSON.stringify(pathText(path))}`;
  const place = source.key === write.key ? "keyspace or database" : "key";
  throw new Error(
    `it contains ${object} of ${keyText(source.key)}, which has fields that the schema of that ` +
      `read does not know, such as ${JSON.stringify(pathText(firstUnknown(stored, value) ?? []))}. ` +
      (isHere
        ? `To keep them, read and put the record with the same declaration. ${CLONE}`
        : `They never go to another ${place}. ${OTHER_PLACE}`),
  );
}

const strippedError = ({ ifStripped }: Write, { stored, value }: SchemaRead): Error =>
  new Error(
    `it would erase ${fieldText(firstUnknown(stored, value)!)}, although the migration returns it. ${ifStripped}`,
  );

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

/** The schema of the write may know a field that the schema of the read has left out. */
function readBack(schema: StandardSchema, value: unknown, content: unknown): unknown {
  const { issues, value: read } = resultOf(schema, copyOf(content));
  const changed = issues === undefined ? differences(value, read)[0] : [];
  if (changed === undefined) return content;
  throw new Error(
    `its read has left out fields that this schema would ${issues ? "reject" : `return, such as ${JSON.stringify(pathText(changed))}`}. ` +
      `To keep them, read the record with this schema. ${CLONE}`,
  );
}
