/**
 * Typed keys and values under one prefix. A subspace only encodes and decodes: it is given the
 * transaction, snapshot or client with each call, so it works with every kind of connection.
 */
import { listOf, misuse } from "../../../engine/client/arguments.ts";
import { refuseIgnored } from "../../../engine/client/delete-options.ts";
import { DELETE_RANGE_RULES, isRecord } from "../../../engine/client/options.ts";
import type { Transaction } from "../../../engine/client/txn/transaction.ts";
import type { PutOptions } from "../../../engine/client/writes/transaction-options.ts";
import type { RetryOptions, TxnClient } from "../../../engine/client/txn/txn-client.ts";
import type { Side } from "./codec-call.ts";
import type { Codec } from "./codecs.ts";
import { refuseMigrationsIn } from "./migrations.ts";
import type { StandardSchema } from "./schema.ts";
import { checked, warnOfUndefinedBounds } from "./subspace-mistakes.ts";
import { rangeOptionsOf } from "./subspace-range.ts";
import { SubspaceReads } from "./subspace-reads.ts";
import type { SubspaceClearOptions, SubspaceOptions } from "./subspace-types.ts";
import { SubspaceValues } from "./subspace-values.ts";
import { afterTuple, type KeyOf, type KeyPart, type KeyPartTypes, TupleFormat } from "./tuple.ts";

/**
 * The keys that begin with `prefix`, followed by elements of the types in `key`, with values of the
 * codec `value`: `subspace("jobs", { key: ["integer"], value: codecs.json<Job>() })`.
 */
export function subspace<const Types extends readonly (keyof KeyPartTypes)[], Value, Input = Value>(
  prefix: string | readonly KeyPart[],
  types: (SubspaceOptions | Pick<SubspaceOptions, "output">) & {
    readonly key: Types;
    readonly value: Codec<Value, Input>;
  },
): Subspace<KeyOf<Types>, Value, Input>;
/** A Standard Schema as `value` stands for `codecs.json(schema)`. */
export function subspace<const Types extends readonly (keyof KeyPartTypes)[], Value, Input>(
  prefix: string | readonly KeyPart[],
  types: (SubspaceOptions | Pick<SubspaceOptions, "output">) & {
    readonly key: Types;
    readonly value: StandardSchema<Input, Value>;
  },
): Subspace<KeyOf<Types>, Value, Input>;
/** The implementation of both. */
export function subspace<Value, Input>(
  prefix: string | readonly KeyPart[],
  types: (SubspaceOptions | Pick<SubspaceOptions, "output">) & {
    readonly key: readonly (keyof KeyPartTypes)[];
    readonly value: Codec<Value, Input> | StandardSchema<Input, Value>;
  },
): Subspace<unknown, Value, Input> {
  if (!isRecord(types)) misuse("the types of a subspace", "{ key, value }", types);
  if (arguments.length > 2) refuseMigrationsIn("the third argument of subspace", arguments[2]);
  const values = new SubspaceValues(types.value, types);
  const elements = typeof prefix === "string" ? [prefix] : listOf("prefix", prefix);
  if (elements.length === 0)
    misuse("prefix", "a string or an array with at least one element", prefix);
  return new Subspace(new TupleFormat(elements, types.key), values);
}

/** Typed access to the keys of one prefix. Made by `subspace`. */
export class Subspace<Key, Value, Input = Value> extends SubspaceReads<Key, Value> {
  readonly #format: TupleFormat;
  readonly #values: SubspaceValues<Value, Input>;
  readonly #warnedBounds = new Set<string>();

  constructor(format: TupleFormat, values: SubspaceValues<Value, Input>) {
    super(format, values);
    this.#format = format;
    this.#values = values;
  }

  /**
   * Writes the key in a transaction, or through a client in a transaction of its own. With a schema
   * that changes or rejects its own output, this is deprecated: use `putInput` or `putOutput`.
   */
  async put(
    to: Transaction | TxnClient,
    key: Key,
    value: Input | Value,
    options: RetryOptions & PutOptions = {},
  ): Promise<void> {
    await checked(to, "put").put(...this.#encode(key, value), options);
  }

  /** As `put`, for an input of the schema. All its transforms are applied. */
  async putInput(
    to: Transaction | TxnClient,
    key: Key,
    value: Input,
    options: RetryOptions & PutOptions = {},
  ): Promise<void> {
    await checked(to, "put").put(...this.#encode(key, value, "input"), options);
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
    await checked(to, "put").put(...this.#encode(key, value, "output"), options);
  }

  /** An existing key fails with `exists`, at the latest in the commit. */
  async insert(
    to: Transaction,
    key: Key,
    value: Input | Value,
    options: PutOptions = {},
  ): Promise<void> {
    await checked(to, "insert").insert(...this.#encode(key, value), options);
  }

  /** As `insert`, with the value of `putInput`. */
  async insertInput(
    to: Transaction,
    key: Key,
    value: Input,
    options: PutOptions = {},
  ): Promise<void> {
    await checked(to, "insert").insert(...this.#encode(key, value, "input"), options);
  }

  /** As `insert`, with the value of `putOutput`. */
  async insertOutput(
    to: Transaction,
    key: Key,
    value: Value,
    options: PutOptions = {},
  ): Promise<void> {
    await checked(to, "insert").insert(...this.#encode(key, value, "output"), options);
  }

  /** As `put`. A key that does not exist is no error. */
  async delete(to: Transaction | TxnClient, key: Key, options: RetryOptions = {}): Promise<void> {
    await checked(to, "delete").delete(this.pack(key), options);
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
    const range = {
      ...options,
      ...rangeOptionsOf(this.#format, options, DELETE_RANGE_RULES, afterTuple),
    };
    checked(to, "delete");
    warnOfUndefinedBounds(options, this.#warnedBounds);
    if ("deleteRange" in to) return await to.deleteRange(range);
    const keys: Uint8Array[] = [];
    for await (const { key } of to.scan({ ...range, keysOnly: true })) keys.push(key);
    const { prefix: _prefix, start: _start, end: _end, ...call } = options;
    for (const key of keys) await to.delete(key, call);
    return keys.length;
  }

  #encode(key: Key, value: Input | Value, side?: Side): [Uint8Array, Uint8Array] {
    const packed = this.pack(key);
    return [packed, this.#values.encode(packed, value, side)];
  }
}
