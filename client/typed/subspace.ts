/**
 * Typed keys and values under one prefix. A subspace only encodes and decodes: it is given the
 * transaction, snapshot or client with each call, so it works with every kind of connection.
 */
import type { Key as Packed } from "../../engine/base/bytes.ts";
import { listOf, misuse } from "../core/arguments.ts";
import { stepOptions } from "../core/collections/batches.ts";
import { possiblePrefixes } from "../core/collections/nesting.ts";
import { refuseIgnored } from "../core/delete-options.ts";
import { DELETE_RANGE_RULES, isRecord } from "../core/options.ts";
import type { Transaction } from "../core/txn/transaction.ts";
import type { PutOptions } from "../core/writes/transaction-options.ts";
import type { RetryOptions, TxnClient } from "../core/txn/txn-client.ts";
import type { Side } from "./codec-call.ts";
import { outsideIndexes, refuseCollectionsAmong, refuseIndexed } from "./collection-guard.ts";
import type { Codec } from "./codecs.ts";
import { migrationsOf } from "./migrations.ts";
import { delayedCalls, inOrder, observerOf, remember, replace } from "./replacing.ts";
import type { StandardSchema } from "./schema.ts";
import { checked, refuseUnknownFields } from "./subspace-mistakes.ts";
import { rangeOptionsOf } from "./subspace-range.ts";
import { SubspaceReads } from "./subspace-reads.ts";
import type { SubspaceClearOptions, SubspaceOptions } from "./subspace-types.ts";
import { SubspaceValues } from "./subspace-values.ts";
import { afterTuple, type KeyOf, type KeyPart, type KeyPartTypes, TupleFormat } from "./tuple.ts";

/** Declares the keys that begin with `prefix`, followed by elements of the types in `key`. */
export function subspace<const Types extends readonly (keyof KeyPartTypes)[], Value, Input = Value>(
  prefix: string | readonly KeyPart[],
  types: SubspaceOptions & {
    readonly key: Types;
    readonly value: Codec<Value, Input>;
  },
): Subspace<KeyOf<Types>, Value, Input>;
/** A Standard Schema as `value` stands for `codecs.json(schema)`. */
export function subspace<const Types extends readonly (keyof KeyPartTypes)[], Value, Input>(
  prefix: string | readonly KeyPart[],
  types: SubspaceOptions & {
    readonly key: Types;
    readonly value: StandardSchema<Input, Value>;
  },
): Subspace<KeyOf<Types>, Value, Input>;
/** The implementation of both. */
export function subspace<Value, Input>(
  prefix: string | readonly KeyPart[],
  types: SubspaceOptions & {
    readonly key: readonly (keyof KeyPartTypes)[];
    readonly value: Codec<Value, Input> | StandardSchema<Input, Value>;
  },
): Subspace<unknown, Value, Input> {
  if (!isRecord(types)) misuse("the types of a subspace", "{ key, value }", types);
  if (isRecord(arguments[2]))
    misuse(
      "the third argument of subspace",
      "left out (its fields belong in the second)",
      arguments[2],
    );
  refuseUnknownFields(types);
  const elements = typeof prefix === "string" ? [prefix] : listOf("prefix", prefix);
  if (elements.length === 0)
    misuse("prefix", "a string or an array with at least one element", prefix);
  const format = new TupleFormat(elements, types.key);
  const values = new SubspaceValues(types.value, types.output, migrationsOf(types));
  return new Subspace(format, values);
}

/** Typed access to the keys of one prefix. Made by `subspace`. */
export class Subspace<Key, Value, Input = Value> extends SubspaceReads<Key, Value> {
  readonly #format: TupleFormat;
  readonly #values: SubspaceValues<Value, Input>;
  /**
   * The subspace's prefix and the shorter ones: a collection under any of them covers all its keys.
   */
  readonly #prefixes: readonly Packed[];

  constructor(format: TupleFormat, values: SubspaceValues<Value, Input>) {
    super(format, values, observerOf, values.mayHaveSchema ? remember : undefined);
    this.#format = format;
    this.#prefixes = possiblePrefixes(format.packLeading([], "prefix"));
    this.#values = values;
  }

  /**
   * Writes the key in a transaction, or through a client in a transaction of its own. A schema that
   * transforms values needs a version, and `putInput` or `putOutput`.
   */
  async put(
    to: Transaction | TxnClient,
    key: Key,
    value: Input | Value,
    options: RetryOptions & PutOptions = {},
  ): Promise<void> {
    await this.#put(to, key, value, undefined, options);
  }

  /** As `put`, for an input of the schema. All its transforms are applied. */
  async putInput(
    to: Transaction | TxnClient,
    key: Key,
    value: Input,
    options: RetryOptions & PutOptions = {},
  ): Promise<void> {
    await this.#put(to, key, value, "input", options);
  }

  /**
   * As `put`, for an output of the schema, such as a value that was read and changed. It is not
   * transformed. The subspace's schema `output` checks it.
   */
  async putOutput(
    to: Transaction | TxnClient,
    key: Key,
    value: Value,
    options: RetryOptions & PutOptions = {},
  ): Promise<void> {
    await this.#put(to, key, value, "output", options);
  }

  /** An existing key fails with `exists`, at the latest in the commit. */
  async insert(
    to: Transaction,
    key: Key,
    value: Input | Value,
    options: PutOptions = {},
  ): Promise<void> {
    await this.#insert(to, key, value, undefined, options);
  }

  /** As `insert`, with the value of `putInput`. */
  async insertInput(
    to: Transaction,
    key: Key,
    value: Input,
    options: PutOptions = {},
  ): Promise<void> {
    await this.#insert(to, key, value, "input", options);
  }

  /** As `insert`, with the value of `putOutput`. */
  async insertOutput(
    to: Transaction,
    key: Key,
    value: Value,
    options: PutOptions = {},
  ): Promise<void> {
    await this.#insert(to, key, value, "output", options);
  }

  /** As `put`. A key that does not exist is no error. */
  async delete(to: Transaction | TxnClient, key: Key, options: RetryOptions = {}): Promise<void> {
    const packed = this.pack(key);
    const guarded = outsideIndexes(this.#prefixes, options);
    checked(to, "delete");
    await inOrder(to, packed, this.#values.mayHaveSchema, () => to.delete(packed, guarded));
  }

  /**
   * Deletes a range, by default the whole subspace, and returns the number of keys. A client uses
   * several transactions, as in `deleteRange`. A transaction deletes all of them at its commit.
   */
  async clear(
    to: Transaction | TxnClient,
    options: SubspaceClearOptions<Key> = {},
  ): Promise<number> {
    refuseIgnored("clear", options, DELETE_RANGE_RULES);
    const bounds = rangeOptionsOf(this.#format, options, DELETE_RANGE_RULES, afterTuple);
    const range = { ...options, ...bounds };
    const own = this.#prefixes;
    checked(to, "delete");
    if ("deleteRange" in to) {
      await refuseIndexed(to, own, bounds.prefix, options);
      const scan = to.scan({ ...stepOptions(options), ...bounds, keysOnly: true, separate: true });
      await refuseCollectionsAmong(own, scan);
      return await to.deleteRange(range);
    }
    const earlier = delayedCalls(to);
    if (earlier.length > 0) await Promise.allSettled(earlier);
    const pairs = [];
    for await (const pair of to.scan({ ...range, keysOnly: true })) pairs.push(pair);
    await refuseCollectionsAmong(own, pairs);
    const { prefix: _prefix, start: _start, end: _end, ...call } = options;
    const guarded = outsideIndexes(own, call);
    for (const { key } of pairs) await to.delete(key, guarded);
    return pairs.length;
  }

  #insert(
    to: Transaction,
    key: Key,
    value: Input | Value,
    side: Side | undefined,
    options: PutOptions,
  ): Promise<void> {
    checked(to, "insert");
    const packed = this.pack(key);
    const encoded = this.#values.encode(packed, value, side);
    const bytes = encoded.complete?.(undefined, to) ?? encoded.bytes;
    const guarded = outsideIndexes(this.#prefixes, options);
    return inOrder(to, packed, this.#values.mayHaveSchema, () => to.insert(packed, bytes, guarded));
  }

  #put(
    to: Transaction | TxnClient,
    key: Key,
    value: Input | Value,
    side: Side | undefined,
    options: RetryOptions & PutOptions,
  ): Promise<void> {
    checked(to, "put");
    const packed = this.pack(key);
    const { bytes, complete } = this.#values.encode(packed, value, side);
    const guarded = outsideIndexes(this.#prefixes, options);
    if (complete !== undefined)
      return replace(checked(to, "get"), packed, guarded, complete, bytes);
    return inOrder(to, packed, this.#values.mayHaveSchema, () => to.put(packed, bytes, guarded));
  }
}
