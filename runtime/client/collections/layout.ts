/**
 * Checks the declaration of a collection, and lays out its keys. All of them begin with its prefix,
 * so a backup, a restore or a grant of the prefix covers the indexes.
 *
 * | key, after the prefix | value |
 * | --- | --- |
 * | the record's key | the record |
 * | 0xfe | the definition, as JSON |
 * | 0xfe, the tuple of an index's name, its elements and, unless unique, the record's key | the
 * record's key |
 * | 0xfe, the tuple of 0 and an index's name | the progress of its build, as JSON |
 */
import { type Key, keyFromBytes, keyToBytes } from "../../../engine/base/bytes.ts";
import type { KeyRange } from "../../../engine/base/range.ts";
import { isAbsent, listOf, misuse } from "../../../engine/client/arguments.ts";
import { keyText, type Pair } from "../../../engine/client/bytes.ts";
import { isRecord } from "../../../engine/client/options.ts";
import { type Codec, codecs } from "../typed/codecs.ts";
import { migrationsOf } from "../typed/migrations.ts";
import { isBytesCodec, isSchema, type StandardSchema } from "../typed/schema.ts";
import { afterRecords } from "../typed/subspace-range.ts";
import { keyMisuse, SubspaceValues } from "../typed/subspace-values.ts";
import { afterTuple, type KeyPart, TupleFormat } from "../typed/tuple.ts";
import { formatCodecOf, MOVE_TRANSFORMS } from "../typed/versioned-codec.ts";
import type { CollectionOptions, IndexOptions, KeyTypes } from "./types.ts";

/** Stores accept such a key by default. They would also refuse the deletion of a longer one. */
const MAX_ENTRY_BYTES = 7000;

interface Declaration extends CollectionOptions {
  readonly key: KeyTypes;
  readonly value: Codec<any, any> | StandardSchema;
  readonly indexes?: Readonly<Record<string, IndexOptions<KeyTypes, any>>> | undefined;
}

export class Layout {
  /** For messages. */
  readonly title: string;
  readonly format: TupleFormat;
  readonly values: SubspaceValues<unknown, unknown>;
  readonly version: number;
  /** The end of this range is the key of the definition. */
  readonly records: KeyRange;
  readonly indexes: ReadonlyMap<string, IndexLayout>;

  constructor(prefix: string | readonly KeyPart[], declared: Declaration) {
    checkFields("a collection", declared, ["key", "value", "indexes", "version", "migrations"]);
    const elements = typeof prefix === "string" ? [prefix] : listOf("prefix", prefix);
    if (elements.length === 0)
      misuse("prefix", "a string or an array with at least one element", prefix);
    this.format = new TupleFormat(elements, declared.key);
    const start = this.format.packLeading([], "prefix");
    this.title = `collection ${keyText(start)}`;
    this.records = { start, end: afterRecords(start) };
    this.version = declared.version ?? 1;
    this.values = valuesOf(declared, this.version);
    const indexes = declared.indexes ?? {};
    if (!isRecord(indexes)) misuse("indexes", "an object such as { byName: { key, of } }", indexes);
    this.indexes = new Map(
      Object.entries(indexes).map(([name, one]) => [
        name,
        new IndexLayout(this, declared.key, name, one),
      ]),
    );
  }

  keyOf(record: Key): readonly unknown[] {
    const key = this.format.unpackKey(record);
    if (key !== undefined) return key;
    throw keyMisuse(keyToBytes(record), "does not have the collection's key types");
  }

  entriesOf(index: string): { start: Key; end: Key } {
    const start = new TupleFormat([index], [], this.records.end).packKey([]);
    return { start, end: afterTuple(start) };
  }

  progressKeyOf(index: string): Key {
    return new TupleFormat([0, index], [], this.records.end).packKey([]);
  }
}

export class IndexLayout {
  readonly collection: Layout;
  readonly name: string;
  readonly title: string;
  readonly types: KeyTypes;
  readonly isUnique: boolean;
  /** Of the keys of its entries. */
  readonly format: TupleFormat;
  readonly #elements: TupleFormat;
  readonly #of: (value: unknown) => unknown;

  constructor(
    collection: Layout,
    keyTypes: KeyTypes,
    name: string,
    declared: IndexOptions<KeyTypes, unknown>,
  ) {
    checkFields(`index ${name}`, declared, ["key", "of", "unique"]);
    const { key, of, unique } = declared;
    if (typeof of !== "function") misuse(`\`of\` of index ${name}`, "a function", of);
    if (typeof (unique ?? false) !== "boolean") misuse("unique", "true or false", unique);
    const { end } = collection.records;
    this.#elements = new TupleFormat([name], key, end);
    this.format =
      unique === true ? this.#elements : new TupleFormat([name], [...key, ...keyTypes], end);
    this.#of = of;
    this.collection = collection;
    this.name = name;
    this.title = `index ${name} of ${collection.title}`;
    // Both types have one encoding.
    this.types = key.map((type) => (type === "bigint" ? "integer" : type));
    this.isUnique = unique === true;
  }

  /** The key of the record's entry, if it has one. */
  entryOf(record: Key, value: unknown): Key | undefined {
    try {
      const elements = this.#of(value);
      if (isAbsent(elements)) return undefined;
      const packed = this.#elements.packKey(elements);
      const entry = this.isUnique ? packed : ((packed + this.#suffixOf(record)) as Key);
      if (entry.length <= MAX_ENTRY_BYTES) return entry;
      throw new RangeError(`an entry may have ${MAX_ENTRY_BYTES} bytes, not ${entry.length}`);
    } catch (error) {
      throw keyMisuse(
        keyToBytes(record),
        `has a value for which \`of\` of index ${this.name} fails`,
        error,
      );
    }
  }

  /** A value for which `of` fails has no entry, and a put must be able to correct it. */
  entryOfStored(record: Key, value: unknown): Key | undefined {
    try {
      return this.entryOf(record, value);
    } catch {
      return undefined;
    }
  }

  /** Whether `record` is live, and `entry` is its entry. */
  belongsTo(entry: Key, record: Pair | undefined): boolean {
    if (record === undefined) return false;
    const value = this.collection.values.decode(record.key, record.value);
    return this.entryOfStored(record.key, value) === entry;
  }

  /** The value of the record's entry. */
  pointerTo(record: Key): Uint8Array {
    return keyToBytes(this.#suffixOf(record));
  }

  recordOf(entry: Pair): Key {
    return (this.collection.records.start + keyFromBytes(entry.value)) as Key;
  }

  #suffixOf(record: Key): Key {
    return record.slice(this.collection.records.start.length) as Key;
  }
}

function checkFields(what: string, declared: unknown, fields: readonly string[]): void {
  if (!isRecord(declared)) misuse(what, `declared as { ${fields.join(", ")} }`, declared);
  const unknown = Object.keys(declared).find((name) => !fields.includes(name));
  if (unknown !== undefined) misuse(`a field of ${what}`, `one of ${fields.join(", ")}`, unknown);
}

/** The schema is that of the stored value, so it is also `output`, and nothing is inferred. */
function valuesOf(declared: Declaration, version: number): SubspaceValues<unknown, unknown> {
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
