/**
 * Converts the keys and values of a collection to JSON and back, without loss. A date is ISO 8601
 * text, a big integer decimal text, and bytes are base64, if the key's types or the schema turn
 * that text back. Otherwise a tag names the type (`tagged-json.ts`).
 */
import type { Declaration } from "../../client/collections/declaration.ts";
import type { KeyTypes } from "../../client/collections/types.ts";
import {
  copyOf,
  define,
  differences,
  fieldAt,
  isPlain,
  isSame,
  pathText,
} from "../../client/typed/fields.ts";
import { accepts, gives, isSchema, validated } from "../../client/typed/schema.ts";
import type { StandardSchema } from "../../client/typed/schema.ts";
import { childrenOf, optionsOf } from "../../client/typed/schema-structure.ts";
import { CommandError, EXIT } from "../common/failure.ts";
import { type JsonReading, settled } from "./exact-json.ts";
import { hasTag, isBase64, isDate, isInteger, isJson, tagged, untagged } from "./tagged-json.ts";

/** The types that a schema may turn back from their text. */
const BARE: ReadonlySet<string> = new Set(["Date", "BigInt", "Uint8Array", "Buffer", "URL"]);

export class RecordJson {
  readonly #declaration: Declaration;

  constructor(declaration: Declaration) {
    this.#declaration = declaration;
  }

  keyToJson(key: readonly unknown[]): unknown[] {
    return key.map((element) => {
      if (element instanceof Uint8Array) return element.toBase64();
      return typeof element === "bigint" || Math.abs(element as number) === Infinity
        ? String(element)
        : element;
    });
  }

  /** Throws unless `json` is a whole key. */
  keyFromJson(json: unknown): unknown[] {
    const types = this.#declaration.declared.key;
    if (!Array.isArray(json) || json.length !== types.length)
      throw new Error(`a key must be an array [${types.join(", ")}]`);
    const key = elementsFromJson(json, types);
    this.#declaration.format.packKey(key);
    return key;
  }

  /**
   * The result may be `value` itself. Unless `mayLose`, it refuses a value with an instance of a
   * class that the collection would not store the same from its JSON.
   */
  valueToJson(value: unknown, mayLose: boolean = false): unknown {
    if (isJson(value)) return value;
    let hasInstance = false;
    const onInstance = (): void => void (hasInstance = true);
    const { schema } = this.#declaration;
    const bare = schema && tagged(value, { bare: BARE, onInstance });
    if (schema !== undefined && isSame(revived(schema, untagged(bare)), value)) return bare;
    const json = tagged(value, { onInstance });
    if (!hasInstance || mayLose || this.#storesSame(value, json)) return json;
    throw new CommandError(
      EXIT.refused,
      `a value of ${this.#declaration.layout.title} has an instance of a class, which its JSON would not give back: leave out --collection to copy the stored bytes`,
    );
  }

  /** The value for a put, which validates it. This may change `json`. */
  valueFromJson(json: unknown, reading: JsonReading = { isFromJavaScript: true }): unknown {
    const known = settled(this.#declaration.schema, json, reading);
    return this.revived(hasTag(known) ? untagged(known) : known);
  }

  /** Turns texts into the types that the schema wants in their place. This may change `value`. */
  revived(value: unknown): unknown {
    const { schema } = this.#declaration;
    return schema === undefined || accepts(schema, value) ? value : revived(schema, value);
  }

  #storesSame(value: unknown, json: unknown): boolean {
    const { codec, records } = this.#declaration.layout;
    const stored = (one: unknown): Uint8Array => codec.encode(records.start, one);
    try {
      return Buffer.compare(stored(value), stored(this.valueFromJson(copyOf(json)))) === 0;
    } catch {
      return false;
    }
  }
}

/**
 * The leading elements of a key. One that does not fit its type stays, for the collection's error.
 */
export const elementsFromJson = (json: readonly unknown[], types: KeyTypes): unknown[] =>
  json.map((element, i) => {
    const type = types[i];
    if (type === "bigint" && (isInteger(element) || Number.isSafeInteger(element)))
      return BigInt(element as string);
    if (type === "bytes" && isBase64(element)) return bytesOf(element as string);
    const isInfinite = element === "Infinity" || element === "-Infinity";
    return type === "float" && isInfinite ? Number(element) : element;
  });

/** The path of a field of a valid `value` that the schema would strip, as after a typing error. */
export function droppedField(
  schema: StandardSchema | undefined,
  value: unknown,
): string | undefined {
  if (schema === undefined || !accepts(schema, value)) return undefined;
  const result = validated(schema, value);
  const path = differences(value, result).find((one) => fieldAt(result, one) === undefined);
  return path && pathText(path);
}

const bytesOf = (base64: string): Uint8Array => new Uint8Array(Buffer.from(base64, "base64"));

function revived(schema: StandardSchema, value: unknown): unknown {
  if (typeof value === "string" || typeof value === "number") return revivedLeaf(schema, value);
  if (!Array.isArray(value) && !isPlain(value)) return value;
  const children = childrenOf(schema);
  if (children === undefined) {
    if (accepts(schema, value)) return value;
    for (const option of optionsOf(schema) ?? []) {
      const attempt = isSchema(option) ? revived(option, copyOf(value)) : value;
      if (accepts(schema, attempt)) return attempt;
    }
    return value;
  }
  for (const [name, field] of Array.isArray(value) ? value.entries() : Object.entries(value)) {
    const child: unknown = children(name);
    const converted = isSchema(child) ? revived(child, field) : field;
    if (converted !== field) define(value as {}, name, converted);
  }
  return value;
}

function revivedLeaf(schema: StandardSchema, given: string | number): unknown {
  if (gives(schema, given, given)) return given;
  const candidates = [
    ...(isDate(given) ? [new Date(given)] : []),
    ...(isInteger(given) || Number.isSafeInteger(given) ? [BigInt(given)] : []),
    ...(isBase64(given) ? [bytesOf(given as string), Buffer.from(given as string, "base64")] : []),
    ...(typeof given === "string" && URL.canParse(given) ? [new URL(given)] : []),
  ];
  return candidates.find((candidate) => gives(schema, candidate, candidate)) ?? given;
}
