/** Checks the declaration of a collection, and describes it to the engine's index protocol. */
import { type Key, keyToBytes } from "../../../engine/base/bytes.ts";
import { isAbsent, listOf, misuse } from "../../../engine/client/arguments.ts";
import { keyMisuse } from "../../../engine/client/collections/errors.ts";
import { Layout } from "../../../engine/client/collections/layout.ts";
import type { IndexSchema } from "../../../engine/client/collections/schema.ts";
import { isRecord, OptionChecker, TXN_CLIENT_RULES } from "../../../engine/client/options.ts";
import { type Codec, codecs } from "../typed/codecs.ts";
import { migrationsOf } from "../typed/migrations.ts";
import { isBytesCodec, isSchema, type StandardSchema } from "../typed/schema.ts";
import { SubspaceValues } from "../typed/subspace-values.ts";
import { type KeyPart, TupleFormat } from "../typed/tuple.ts";
import { versionOf } from "../typed/version-header.ts";
import { formatCodecOf, MOVE_TRANSFORMS } from "../typed/versioned-codec.ts";
import type { CollectionOptions, IndexOptions, KeyTypes } from "./types.ts";

interface Declared extends CollectionOptions {
  readonly key: KeyTypes;
  readonly value: Codec<any, any> | StandardSchema;
  readonly indexes?: Readonly<Record<string, IndexOptions<KeyTypes, any>>> | undefined;
}

const warn = (message: string): void => process.emitWarning(message, "RutileWarning");
export const OPTIONS: OptionChecker = new OptionChecker(TXN_CLIENT_RULES, warn);

export class Declaration {
  /** The format of the keys of records. */
  readonly format: TupleFormat;
  readonly values: SubspaceValues<unknown, unknown>;
  readonly layout: Layout;
  /** The formats of the keys of entries, by the name of their index. */
  readonly entryFormats: Map<string, TupleFormat> = new Map();

  constructor(given: string | readonly KeyPart[], declared: Declared) {
    checkFields("a collection", declared, ["key", "value", "indexes", "version", "migrations"]);
    const elements = typeof given === "string" ? [given] : listOf("prefix", given);
    if (elements.length === 0)
      misuse("prefix", "a string or an array with at least one element", given);
    this.format = new TupleFormat(elements, declared.key);
    const version = declared.version ?? 1;
    const values = (this.values = valuesOf(declared, version));
    const indexes = declared.indexes ?? {};
    if (!isRecord(indexes)) misuse("indexes", "an object such as { byName: { key, of } }", indexes);
    this.layout = new Layout({
      prefix: this.format.packLeading([], "prefix"),
      codec: {
        version,
        versionOf,
        checkKey: (record) => void this.keyOf(record),
        // The bytes are a copy, because the caller may change its own before they are written.
        encode: (key, value) => new Uint8Array(values.encode(keyToBytes(key), value, undefined)),
        decode: (key, bytes) => values.decode(key, bytes),
      },
      indexes: Object.entries(indexes).map(([name, index]) => this.#schemaOf(name, index)),
    });
    for (const [name, { key, unique }] of Object.entries(indexes)) {
      const types = unique === true ? key : [...key, ...declared.key];
      this.entryFormats.set(name, new TupleFormat([name], types, this.layout.definitionKey));
    }
  }

  keyOf(record: Key): readonly unknown[] {
    const key = this.format.unpackKey(record);
    if (key !== undefined) return key;
    throw keyMisuse(keyToBytes(record), "does not have the collection's key types");
  }

  #schemaOf(name: string, declared: IndexOptions<KeyTypes, unknown>): IndexSchema {
    checkFields(`index ${name}`, declared, ["key", "of", "unique"]);
    const { key, of, unique } = declared;
    if (typeof of !== "function") misuse(`\`of\` of index ${name}`, "a function", of);
    if (typeof (unique ?? false) !== "boolean") misuse("unique", "true or false", unique);
    const format = new TupleFormat([], key);
    return {
      name,
      // Both types have one encoding.
      types: key.map((type) => (type === "bigint" ? "integer" : type)),
      isUnique: unique === true,
      kind: "of",
      elementsOf(_, value) {
        const elements = of(value);
        return isAbsent(elements) ? [] : [format.packKey(elements)];
      },
    };
  }
}

function checkFields(what: string, declared: unknown, fields: readonly string[]): void {
  if (!isRecord(declared)) misuse(what, `declared as { ${fields.join(", ")} }`, declared);
  const unknown = Object.keys(declared).find((name) => !fields.includes(name));
  if (unknown !== undefined) misuse(`a field of ${what}`, `one of ${fields.join(", ")}`, unknown);
}

/** The schema is that of the stored value, so it is also `output`, and nothing is inferred. */
function valuesOf(declared: Declared, version: number): SubspaceValues<unknown, unknown> {
  const { value, migrations } = declared;
  const codec =
    isSchema(value) && !isBytesCodec(value) ? codecs.json(value) : (value as Codec<unknown>);
  const format = formatCodecOf(codec);
  // Only JSON and MessagePack can store a version. Values without one count as version 1 later.
  if (format === undefined && isAbsent(declared.version) && isAbsent(migrations))
    return new SubspaceValues(codec, {});
  const options = { output: format?.schema, version, migrations: migrations ?? {} };
  migrationsOf(options);
  return new CollectionValues(codec, options);
}

/** A collection has no `output`, so a schema that transforms needs another remedy. */
class CollectionValues extends SubspaceValues<unknown, unknown> {
  override encode(...given: Parameters<SubspaceValues<unknown, unknown>["encode"]>): Uint8Array {
    try {
      return super.encode(...given);
    } catch (error) {
      if (error instanceof Error)
        error.message = error.message.replace(MOVE_TRANSFORMS, "apply transforms before the put");
      throw error;
    }
  }
}
