/** Reads the keys, bounds and values that a command with `--collection` is given. */
import { keyToBytes } from "../../../engine/base/bytes.ts";
import type { KeyTypes } from "../../../client/collections/types.ts";
import type { SubspaceRange } from "../../../client/typed/subspace-types.ts";
import { decodeText } from "../../../runtime/text-file.ts";
import type { BoundFlags } from "../../common/keys.ts";
import { parseElements, parseTuple } from "../../common/tuple.ts";
import { parseRecordJson } from "../../collections/exact-json.ts";
import { droppedField, elementsFromJson } from "../../collections/json.ts";
import type { LoadedCollection } from "../../collections/load.ts";
import { readValueFile, usage } from "../live/input.ts";
import { demandOneValue, type WriteFlags } from "../live/writes.ts";

export type Elements = readonly unknown[];

/** The records of a collection in the order of their keys, or of an index. */
export interface Order {
  /** Undefined for the order of keys. */
  readonly index: LoadedCollection["collection"]["indexes"][string] | undefined;
  readonly types: KeyTypes;
  /** The types of a bound. Entries with equal elements are in the order of their records' keys. */
  readonly boundTypes: KeyTypes;
  readonly isUnique: boolean;
}

const EXAMPLES: Readonly<Record<KeyTypes[number], string>> = {
  string: '"a"',
  integer: "1",
  float: "1.5",
  bigint: "1",
  boolean: "true",
  bytes: "0x0aff",
};

export function orderOf(loaded: LoadedCollection, name: string | undefined): Order {
  const { collection, declaration, keyTypes } = loaded;
  if (name === undefined)
    return { index: undefined, types: keyTypes, boundTypes: keyTypes, isUnique: true };
  const names = Object.keys(collection.indexes);
  if (!names.includes(name)) {
    const has = names.length === 0 ? "none" : names.join(", ");
    usage(`${loaded.name} declares no index ${name}; it has ${has}`);
  }
  const { key: types, unique = false } = declaration.declared.indexes![name]!;
  const boundTypes = unique ? types : [...types, ...keyTypes];
  return { index: collection.indexes[name], types, boundTypes, isUnique: unique };
}

export function readWholeKey(text: string, types: KeyTypes): Elements {
  const key = readElements(text, types, "the key");
  return key.length === types.length ? key : refuseElements("the key", types, "");
}

/** Also takes a tuple of other types than the collection's, which a plain write may have stored. */
export function readAnyKey(
  text: string,
  { collection, declaration, json, keyTypes }: LoadedCollection,
): { readonly bytes: Uint8Array; readonly shown: unknown } {
  try {
    const key = readWholeKey(text, keyTypes);
    return { bytes: collection.pack(key), shown: json.keyToJson(key) };
  } catch (error) {
    const tuple = parseTuple(text);
    if (typeof tuple === "string") throw error;
    const prefix = keyToBytes(declaration.layout.records.start);
    return { bytes: Buffer.concat([prefix, tuple]), shown: text };
  }
}

export const readBounds = (flags: BoundFlags, { boundTypes }: Order): SubspaceRange<any> =>
  Object.fromEntries(
    (["prefix", "start", "end"] as const).flatMap((name) => {
      const text = flags[name];
      return text === undefined ? [] : [[name, readElements(text, boundTypes, `--${name}`)]];
    }),
  );

/** A field that the schema would drop is refused, because its name is most likely misspelled. */
export async function readValue(
  { json, schema }: LoadedCollection,
  given: string | undefined,
  flags: WriteFlags,
): Promise<unknown> {
  demandOneValue(given, flags);
  const text = given ?? decodeText(await readValueFile(flags.valueFile!));
  if (text.includes("\ufffd"))
    usage("the value is not valid UTF-8, or has U+FFFD: write that as \\ufffd");
  let value: unknown;
  try {
    value = json.valueFromJson(parseRecordJson(text));
  } catch (error) {
    usage(`the value is not the JSON of a record: ${(error as Error).message}`);
  }
  const dropped = droppedField(schema, value);
  if (dropped !== undefined) usage(`the schema has no field ${dropped}, and would not store it`);
  return value;
}

/** JSON, or a tuple as `--encoding tuple` takes it. The collection checks the elements' types. */
function readElements(text: string, types: KeyTypes, what: string): Elements {
  const parsed = text.includes("\ufffd") ? "it is not valid UTF-8" : parseElements(text);
  if (typeof parsed === "string") refuseElements(what, types, `: ${parsed}`);
  if (parsed.length > types.length)
    refuseElements(what, types, ", without the collection's prefix");
  const elements = parsed.map(([, element], i) =>
    typeof element === "bigint" && types[i] !== "bigint" ? Number(element) : element,
  );
  return elementsFromJson(elements, types);
}

function refuseElements(what: string, types: KeyTypes, detail: string): never {
  const example = types.map((type) => EXAMPLES[type]).join(",");
  return usage(`${what} must be an array [${types.join(", ")}], such as '[${example}]'${detail}`);
}
