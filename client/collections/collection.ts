/** Records under one prefix, whose writes keep their indexes right. */
import { misuse } from "../core/arguments.ts";
import { clearRecords } from "../core/collections/clear.ts";
import { countRecords } from "../core/collections/counts.ts";
import { dropIndex } from "../core/collections/drop.ts";
import * as records from "../core/collections/records.ts";
import type { MaintenanceOptions } from "../core/collections/types.ts";
import { refuseIgnored } from "../core/delete-options.ts";
import { DELETE_RANGE_RULES, RETRY_RULES } from "../core/options.ts";
import type { Snapshot, SnapshotOptions } from "../core/reads/snapshot.ts";
import type { Transaction } from "../core/txn/transaction.ts";
import type { RetryOptions, TxnClient } from "../core/txn/txn-client.ts";
import type { PutOptions } from "../core/writes/transaction-options.ts";
import { type Codec, isText } from "../typed/codecs.ts";
import type { StandardSchema } from "../typed/schema.ts";
import { checked } from "../typed/subspace-mistakes.ts";
import { boundsOf } from "../typed/subspace-range.ts";
import type { SubspaceClearOptions, SubspaceScanOptions } from "../typed/subspace-types.ts";
import { SubspaceReads } from "../typed/subspace-reads.ts";
import type { KeyOf, KeyPart } from "../typed/tuple.ts";
import { checkMaintenance, Index, scanOf } from "./collection-index.ts";
import { DECLARATION, Declaration } from "./declaration.ts";
import type {
  CollectionOptions,
  EachIndexOptions,
  KeyedIndexOptions,
  KeyTypes,
  WriteAs,
} from "./types.ts";

/** Declares typed records under `prefix`, and their indexes (docs/build/typed-data.md). */
export function collection<
  const Types extends KeyTypes,
  Value,
  // Zod's schemas also have `encode`, from which TypeScript would infer the wrong input.
  CodecInput = Value,
  Input = CodecInput,
  const Indexes extends Readonly<Record<string, KeyTypes>> = {},
>(
  prefix: string | readonly KeyPart[],
  declaration: CollectionOptions & {
    readonly key: Types;
    /** A schema of the stored value, or a codec. */
    readonly value:
      | StandardSchema<Input, Value>
      | (Codec<Value, CodecInput> & { readonly "~standard"?: undefined });
    readonly writeAs?: WriteAs<Value> | undefined;
    readonly indexes?: {
      readonly [Name in keyof Indexes]:
        | (KeyedIndexOptions<Indexes[Name], Value, KeyOf<Types>> & { readonly ofEach?: undefined })
        | (EachIndexOptions<Indexes[Name], Value, KeyOf<Types>> & { readonly of?: undefined });
    };
  },
): Collection<KeyOf<Types>, Value, Input, { [Name in keyof Indexes]: KeyOf<Indexes[Name]> }> {
  return new Collection(new Declaration(prefix, declaration));
}

/** Typed records with indexes. Made by `collection`. */
export class Collection<Key, Value, Input = Value, Indexes = {}> extends SubspaceReads<Key, Value> {
  /** The declared indexes. */
  readonly indexes: { readonly [Name in keyof Indexes]: Index<Indexes[Name], Key, Value> };
  readonly #declaration: Declaration;

  constructor(declaration: Declaration) {
    const { format, values, layout } = declaration;
    super(format, values as never, (reader, remembers) =>
      records.observerOf(reader, layout, remembers),
    );
    this.#declaration = declaration;
    Object.defineProperty(this, DECLARATION, { value: declaration });
    this.indexes = Object.fromEntries(
      [...layout.indexes].map(([name, index]) => [name, new Index(declaration, index)]),
    ) as never;
  }

  /** The number of records that `scan` would return with these options. The stores count them. */
  async count(
    from: Transaction | Snapshot | TxnClient,
    options: SubspaceScanOptions<Key> & SnapshotOptions = {},
  ): Promise<number> {
    const { layout, format } = this.#declaration;
    const { range, rest } = scanOf(format, options);
    return await countRecords(checked(from, "scan"), layout, range, rest);
  }

  /**
   * Writes the record and its entries in a transaction, or through a client in one of their own. It
   * fails with `exists` if another record has one of its unique values. A failed put writes
   * nothing.
   */
  async put(
    to: Transaction | TxnClient,
    key: Key,
    value: Input | Value,
    options: RetryOptions & PutOptions = {},
  ): Promise<void> {
    const { layout, format } = this.#declaration;
    await records.putRecord(checked(to, "put"), layout, format.packKey(key), value, options);
  }

  /** As `put`. An existing key fails with `exists`, at the latest in the commit. */
  async insert(
    to: Transaction | TxnClient,
    key: Key,
    value: Input | Value,
    options: RetryOptions & PutOptions = {},
  ): Promise<void> {
    const { layout, format } = this.#declaration;
    await records.insertRecord(checked(to, "put"), layout, format.packKey(key), value, options);
  }

  /** Deletes the record and its entries. A key that does not exist is no error. */
  async delete(to: Transaction | TxnClient, key: Key, options: RetryOptions = {}): Promise<void> {
    refuseIgnored("delete", options, RETRY_RULES);
    const { layout, format } = this.#declaration;
    await records.deleteRecord(checked(to, "delete"), layout, format.packKey(key), options);
  }

  /**
   * Deletes the records of a range, by default all, and returns their number. A client uses several
   * transactions, each of which also deletes the entries of its records. Keys of other types, and
   * the records of a collection with a longer prefix, stay.
   */
  async clear(
    to: Transaction | TxnClient,
    options: SubspaceClearOptions<Key> = {},
  ): Promise<number> {
    refuseIgnored("clear", options, DELETE_RANGE_RULES);
    const { layout, format } = this.#declaration;
    const range = boundsOf(format, options, DELETE_RANGE_RULES);
    const { prefix: _prefix, start: _start, end: _end, ...retry } = options;
    return await clearRecords(checked(to, "delete"), layout, range, retry);
  }

  /** As `drop` of an index, also for one that this program does not declare. */
  async dropIndex(
    client: TxnClient,
    name: string,
    options: MaintenanceOptions = {},
  ): Promise<void> {
    if (!isText(name)) misuse("the name of an index", "a string", name);
    checkMaintenance(client, options);
    await dropIndex(client, this.#declaration.layout, name, options);
  }
}
