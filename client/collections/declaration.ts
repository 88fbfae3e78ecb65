/** Checks the declaration of a collection, and describes it to the engine's index protocol. */
import { type Key, keyToBytes } from "../../engine/base/bytes.ts";
import { isAbsent, listOf, misuse } from "../core/arguments.ts";
import { keyMisuse } from "../core/collections/errors.ts";
import { Layout } from "../core/collections/layout.ts";
import type { IndexSchema } from "../core/collections/schema.ts";
import { isRecord, OptionChecker, TXN_CLIENT_RULES } from "../core/options.ts";
import { INTERNALS } from "../core/reads/internals.ts";
import { noteIndexedCollection } from "../typed/collection-guard.ts";
import { formatCodecOf } from "../typed/format-codec.ts";
import type { StandardSchema } from "../typed/schema.ts";
import { codecOf, type SubspaceValues } from "../typed/subspace-values.ts";
import { type KeyPart, TupleFormat } from "../typed/tuple.ts";
import { versionOf } from "../typed/version-header.ts";
import { IndexElements } from "./index-elements.ts";
import type { EachIndexOptions, KeyedIndexOptions, KeyTypes } from "./types.ts";
import { checkFields, type DeclaredValues, encodersOf, valuesOf } from "./values.ts";

export interface Declared extends DeclaredValues {
  readonly key: KeyTypes;
  readonly indexes?: Readonly<Record<string, DeclaredIndex>> | undefined;
}

type DeclaredIndex = Omit<KeyedIndexOptions<KeyTypes, any>, "of"> & {
  readonly of?: KeyedIndexOptions<KeyTypes, any>["of"] | undefined;
  readonly ofEach?: EachIndexOptions<KeyTypes, any>["ofEach"] | undefined;
};

const warn = (message: string): void => process.emitWarning(message, "RutileWarning");
export const OPTIONS: OptionChecker = new OptionChecker(TXN_CLIENT_RULES, warn);

/** The hidden property of a collection that holds its declaration, in each copy of this release. */
export const DECLARATION: unique symbol = Symbol.for(`${INTERNALS.description}/declaration`);

/** Undefined unless `value` is a collection of this release. */
export const declarationOf = (value: unknown): Declaration | undefined =>
  (value as { readonly [DECLARATION]?: Declaration } | null | undefined)?.[DECLARATION];

export class Declaration {
  readonly declared: Declared;
  /** Undefined if the values have no schema, or a codec of the program hides it. */
  readonly schema: StandardSchema | undefined;
  /** The format of the keys of records. */
  readonly format: TupleFormat;
  readonly values: SubspaceValues<unknown, unknown>;
  readonly layout: Layout;
  /** The formats of the keys of entries, by the name of their index. */
  readonly entryFormats: Map<string, TupleFormat> = new Map();

  constructor(given: string | readonly KeyPart[], declared: Declared) {
    checkFields("a collection", declared, [
      "key",
      "value",
      "indexes",
      "version",
      "migrations",
      "writeAs",
    ]);
    const elements = typeof given === "string" ? [given] : listOf("prefix", given);
    if (elements.length === 0)
      misuse("prefix", "a string or an array with at least one element", given);
    this.format = new TupleFormat(elements, declared.key);
    const version = declared.version ?? 1;
    const prefix = this.format.packLeading([], "prefix");
    const values = (this.values = valuesOf(declared, version));
    this.declared = declared;
    this.schema = formatCodecOf(codecOf(declared.value))?.schema;
    const indexes = declared.indexes ?? {};
    if (!isRecord(indexes)) misuse("indexes", "an object such as { byName: { key, of } }", indexes);
    this.layout = new Layout({
      prefix,
      codec: {
        version,
        versionOf,
        checkKey: (record) => void this.keyOf(record),
        decode: (key, bytes, from) => values.decode(key, bytes, from),
        decodeReplaced: (key, bytes) => values.decodeReplaced(key, bytes),
        isOld: (key, bytes) => values.isOld(key, bytes),
        unknownFields: (key, bytes) => values.unknownFields(key, bytes),
        ...encodersOf(declared, version, values),
      },
      indexes: Object.entries(indexes).map(([name, index]) => this.#schemaOf(name, index)),
    });
    if (this.layout.indexes.size > 0) noteIndexedCollection(this.layout.records.start);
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

  #schemaOf(name: string, declared: DeclaredIndex): IndexSchema {
    checkFields(`index ${name}`, declared, ["key", "of", "ofEach", "unique", "staged"]);
    const { key, of, ofEach, unique, staged } = declared;
    const isEach = !isAbsent(ofEach);
    const select = isEach ? ofEach : of;
    if (isEach && !isAbsent(of)) misuse(`\`of\` of index ${name}`, "left out beside `ofEach`", of);
    if (typeof select !== "function")
      misuse(`\`${isEach ? "ofEach" : "of"}\` of index ${name}`, "a function", select);
    if (typeof (unique ?? false) !== "boolean") misuse("unique", "true or false", unique);
    if (typeof (staged ?? false) !== "boolean") misuse("staged", "true or false", staged);
    const kind = isEach ? "ofEach" : "of";
    const elements = new IndexElements(key, select);
    return {
      name,
      // Both types have one encoding.
      types: key.map((type) => (type === "bigint" ? "integer" : type)),
      isUnique: unique === true,
      isStaged: staged === true,
      kind,
      source: Function.prototype.toString.call(select),
      elementsOf: (record, value) => elements[kind](value, this.keyOf(record)),
    };
  }
}
