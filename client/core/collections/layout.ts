/**
 * The keys of a collection. All of them begin with its prefix, so a backup, a restore or a grant of
 * the prefix covers the indexes. Names and the number 0 are in FoundationDB's tuple encoding.
 *
 *     key, after the prefix                              value
 *     the record's key                                   the record
 *     0xfe                                               the definition, as JSON
 *     0xfe, a unique index's name, the elements          the record's key
 *     0xfe, another index's name, the elements, the key  the record's key
 *     0xfe, 0, an index's name                           the progress of its build, as JSON
 *     0xfe, 0, an index's name, 0, the elements          a note of duplicates: a timestamp
 */
import { assert } from "../../../engine/base/assert.ts";
import { type Key, keyFromBytes, keyToBytes } from "../../../engine/base/bytes.ts";
import type { KeyRange } from "../../../engine/base/range.ts";
import { tuplePrefixes, tupleText } from "../../../engine/base/tuple-text.ts";
import { bytesOf, keyText, type Pair } from "../bytes.ts";
import { type Entries, NO_ENTRIES, OneEntry } from "./entries.ts";
import { keyMisuse } from "./errors.ts";
import type { CollectionSchema, IndexKind, IndexSchema, RecordCodec } from "./schema.ts";

/** Stores accept such a key by default. They would also refuse the deletion of a longer one. */
export const MAX_ENTRY_BYTES = 7000;
/** The entries of one record in one index. A build must write them in one transaction. */
export const MAX_ENTRIES = 1000;

const PACKED_ZERO = "\x14";

export const definitionKeyOf = (prefix: Key): Key => `${prefix}\xfe` as Key;

export class Layout<Value = unknown> {
  /** For messages. */
  readonly title: string;
  readonly codec: RecordCodec<Value>;
  readonly version: number;
  readonly records: KeyRange;
  readonly definitionKey: Key;
  readonly indexes: ReadonlyMap<string, IndexLayout<Value>>;
  readonly uniqueIndexes: readonly IndexLayout<Value>[];

  constructor({ prefix, codec, indexes }: CollectionSchema<Value>) {
    this.title = `collection ${keyText(prefix)}`;
    this.codec = codec;
    this.version = codec.version;
    this.definitionKey = definitionKeyOf(prefix);
    this.records = { start: prefix, end: this.definitionKey };
    this.indexes = new Map(indexes.map((index) => [index.name, new IndexLayout(this, index)]));
    this.uniqueIndexes = [...this.indexes.values()].filter(({ isUnique }) => isUnique);
    assert(this.indexes.size === indexes.length, "the names of indexes differ");
  }

  /** The range of the entries of an index, which this program need not declare. */
  entriesOf(index: string): KeyRange {
    const start = (this.definitionKey + packName(index)) as Key;
    return { start, end: `${start}\xff` as Key };
  }

  /** The name of the index to which `entry` belongs. Undefined if the key is no entry. */
  indexNameOf(entry: Key): string | undefined {
    const [packed] = tuplePrefixes(entry.slice(this.definitionKey.length) as Key, 1);
    if (packed?.[0] !== "\x02") return undefined;
    return (JSON.parse(tupleText(packed)!) as [string])[0];
  }

  progressKeyOf(index: string): Key {
    return (this.definitionKey + PACKED_ZERO + packName(index)) as Key;
  }

  /** The range of the notes of the values that several records have in a unique index. */
  notesOf(index: string): KeyRange {
    const start = (this.progressKeyOf(index) + PACKED_ZERO) as Key;
    return { start, end: `${start}\xff` as Key };
  }
}

export class IndexLayout<Value = unknown> {
  readonly collection: Layout<Value>;
  readonly name: string;
  /** For messages. */
  readonly title: string;
  readonly types: readonly string[];
  readonly isUnique: boolean;
  readonly isStaged: boolean;
  readonly kind: IndexKind;
  readonly source: string;
  readonly entries: KeyRange;
  readonly #schema: IndexSchema<Value>;

  constructor(collection: Layout<Value>, schema: IndexSchema<Value>) {
    this.collection = collection;
    this.name = schema.name;
    this.title = `index ${schema.name} of ${collection.title}`;
    this.types = schema.types;
    this.isUnique = schema.isUnique;
    this.isStaged = schema.isStaged;
    this.kind = schema.kind;
    this.source = schema.source;
    this.entries = collection.entriesOf(schema.name);
    this.#schema = schema;
  }

  /** The start of the keys of the entries with these elements. In a unique index, the whole key. */
  keyOf(elements: string): Key {
    return (this.entries.start + elements) as Key;
  }

  /** The keys of a record's entries. Throws `misuse` if the record cannot be indexed. */
  entriesOf(record: Key, value: Value): Entries {
    // A unique entry omits the record's key, so that two claims of one value conflict.
    const suffix = this.isUnique ? "" : this.#suffixOf(record);
    let entries: Entries;
    try {
      const all = this.#schema.elementsOf(record, value);
      entries =
        all.length === 1 ? new OneEntry(this.#entryOf(all[0]!, suffix)) : this.#setOf(all, suffix);
    } catch (error) {
      const problem = `has a value for which \`${this.kind}\` of index ${this.name} fails`;
      throw keyMisuse(keyToBytes(record), problem, error);
    }
    assert(entries.size <= 1 || this.kind === "ofEach", "only `ofEach` gives several entries");
    return entries;
  }

  /** A stored value that cannot be indexed has no entries, and a put must be able to correct it. */
  entriesOfStored(record: Key, value: Value): Entries {
    try {
      return this.entriesOf(record, value);
    } catch {
      return NO_ENTRIES;
    }
  }

  /**
   * The entries that `record` should have; none if it is absent. Throws if the codec rejects it.
   */
  entriesOfPair(record: Pair | undefined): Entries {
    if (record === undefined) return NO_ENTRIES;
    const { codec } = this.collection;
    codec.checkKey(record.key);
    return this.entriesOfStored(record.key, codec.decode(record.key, record.value));
  }

  /** The key that notes duplicates of `entry`. Notes have the order of their entries. */
  noteOf(entry: Key): Key {
    const { start } = this.collection.notesOf(this.name);
    return (start + entry.slice(this.entries.start.length)) as Key;
  }

  /** The value of the record's entries. */
  pointerTo(record: Key): Uint8Array {
    return keyToBytes(this.#suffixOf(record));
  }

  recordOf(entry: Pair): Key {
    return (this.collection.records.start + keyFromBytes(entry.value)) as Key;
  }

  #setOf(all: readonly string[], suffix: string): Entries {
    const entries = new Set<Key>();
    for (const elements of all)
      if (entries.add(this.#entryOf(elements, suffix)).size > MAX_ENTRIES)
        throw new RangeError(`a record may have ${MAX_ENTRIES} different entries in an index`);
    return entries;
  }

  #entryOf(elements: string, suffix: string): Key {
    const entry = this.keyOf(elements + suffix);
    if (entry.length > MAX_ENTRY_BYTES)
      throw new RangeError(`an entry may have ${MAX_ENTRY_BYTES} bytes, not ${entry.length}`);
    return entry;
  }

  #suffixOf(record: Key): Key {
    return record.slice(this.collection.records.start.length) as Key;
  }
}

const packName = (name: string): string =>
  `\x02${keyFromBytes(bytesOf(name)).replaceAll("\0", "\0\xff")}\0`;
