/** Records under one prefix, whose writes keep their indexes right. */
import { keyToBytes } from "../../../engine/base/bytes.ts";
import { misuse } from "../../../engine/client/arguments.ts";
import type { Pair } from "../../../engine/client/bytes.ts";
import { refuseIgnored } from "../../../engine/client/delete-options.ts";
import { DELETE_RANGE_RULES, RETRY_RULES } from "../../../engine/client/options.ts";
import type { Transaction } from "../../../engine/client/txn/transaction.ts";
import type { RetryOptions, TxnClient } from "../../../engine/client/txn/txn-client.ts";
import { withoutExpiry } from "../../../engine/client/txn/txn-client.ts";
import type { PutOptions } from "../../../engine/client/writes/transaction-options.ts";
import type { Codec } from "../typed/codecs.ts";
import type { StandardSchema } from "../typed/schema.ts";
import { checked, warnOfUndefinedBounds } from "../typed/subspace-mistakes.ts";
import { boundsOf } from "../typed/subspace-range.ts";
import type { SubspaceClearOptions } from "../typed/subspace-types.ts";
import { SubspaceReads } from "../typed/subspace-reads.ts";
import type { KeyOf, KeyPart } from "../typed/tuple.ts";
import { Index } from "./collection-index.ts";
import { Layout } from "./layout.ts";
import { Maintenance } from "./maintenance.ts";
import { inBatches, isClient, stepOptions } from "./reads.ts";
import type { CollectionOptions, IndexOptions, KeyTypes, MaintenanceOptions } from "./types.ts";
import { isTransaction, type Write, writerOf } from "./writer.ts";

/**
 * As a subspace, with indexes: `collection("users", { key: ["integer"], value: User, indexes: {
 * byEmail: { key: ["string"], of: (user) => [user.email], unique: true } } })`.
 */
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
    readonly indexes?: { readonly [Name in keyof Indexes]: IndexOptions<Indexes[Name], Value> };
  },
): Collection<KeyOf<Types>, Value, Input, { [Name in keyof Indexes]: KeyOf<Indexes[Name]> }> {
  return new Collection(new Layout(prefix, declaration));
}

/** Typed records with indexes. Made by `collection`. */
export class Collection<Key, Value, Input = Value, Indexes = {}> extends SubspaceReads<Key, Value> {
  /** The declared indexes. */
  readonly indexes: { readonly [Name in keyof Indexes]: Index<Indexes[Name], Key, Value> };
  readonly #layout: Layout;
  readonly #warnedBounds = new Set<string>();

  constructor(layout: Layout) {
    super(layout.format, layout.values as never, (reader) =>
      isTransaction(reader) ? writerOf(reader).remember : undefined,
    );
    this.#layout = layout;
    this.indexes = Object.fromEntries(
      [...layout.indexes].map(([name, index]) => [name, new Index(index)]),
    ) as never;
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
    await this.#write(checked(to, "put"), this.#encode(key, value, false), options);
  }

  /** As `put`. An existing key fails with `exists`, at the latest in the commit. */
  async insert(
    to: Transaction | TxnClient,
    key: Key,
    value: Input | Value,
    options: RetryOptions & PutOptions = {},
  ): Promise<void> {
    await this.#write(checked(to, "put"), this.#encode(key, value, true), options);
  }

  /** Deletes the record and its entries. A key that does not exist is no error. */
  async delete(to: Transaction | TxnClient, key: Key, options: RetryOptions = {}): Promise<void> {
    refuseIgnored("delete", options, RETRY_RULES);
    await this.#write(checked(to, "delete"), { key: this.#layout.format.packKey(key) }, options);
  }

  /**
   * Deletes the records of a range, by default all, and returns their number. A client uses several
   * transactions, each of which also deletes the entries of its records.
   */
  async clear(
    to: Transaction | TxnClient,
    options: SubspaceClearOptions<Key> = {},
  ): Promise<number> {
    refuseIgnored("clear", options, DELETE_RANGE_RULES);
    const layout = this.#layout;
    const { start, end } = boundsOf(layout.format, options, DELETE_RANGE_RULES);
    warnOfUndefinedBounds(options, this.#warnedBounds);
    const { prefix: _prefix, start: _start, end: _end, ...retry } = options;
    const remove = async (t: Transaction, records: readonly Pair[]): Promise<number> => {
      const writer = writerOf(t);
      for (const record of records) {
        writer.remember(record.key, record);
        await writer.write(layout, { key: record.key }, stepOptions(retry));
      }
      return records.length;
    };
    let deleted = 0;
    for await (const count of inBatches(checked(to, "delete"), { start, end }, retry, remove))
      deleted += count;
    return deleted;
  }

  /** As `drop` of an index, also for one that this program does not declare. */
  async dropIndex(
    client: TxnClient,
    name: string,
    options: MaintenanceOptions = {},
  ): Promise<void> {
    if (typeof name !== "string") misuse("the name of an index", "a string", name);
    await new Maintenance(client, this.#layout, name, options).drop();
  }

  /** The bytes are a copy, because the caller may change its own before they are written. */
  #encode(key: Key, value: Input | Value, isInsert: boolean): Write {
    const packed = this.#layout.format.packKey(key);
    const bytes = this.#layout.values.encode(keyToBytes(packed), value, undefined);
    return { key: packed, bytes: new Uint8Array(bytes), isInsert };
  }

  #write(to: Transaction | TxnClient, write: Write, options: PutOptions): Promise<void> {
    const body = (t: Transaction): Promise<void> => writerOf(t).write(this.#layout, write, options);
    return isClient(to) ? to.transaction(body, withoutExpiry(options)) : body(to);
  }
}
