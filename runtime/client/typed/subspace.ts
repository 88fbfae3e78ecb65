/**
 * Typed keys and values under one prefix. A subspace only encodes and decodes: it is given the
 * transaction, snapshot or client with each call, so it works with every kind of connection.
 */
import { type Key as Packed, keyFromBytes, keyToBytes } from "../../../engine/base/bytes.ts";
import { isAbsent, listOf, misuse } from "../../../engine/client/arguments.ts";
import { type KeyValue, withExpiry } from "../../../engine/client/bytes.ts";
import { refuseIgnored } from "../../../engine/client/delete-options.ts";
import { interruptible } from "../../../engine/client/feed/interruptible.ts";
import type { WatchEvent } from "../../../engine/client/feed/watch.ts";
import {
  DELETE_RANGE_RULES,
  isRecord,
  OptionChecker,
  type OptionRules,
  SCAN_RULES,
  TXN_CLIENT_RULES,
  WATCH_RULES,
} from "../../../engine/client/options.ts";
import type {
  ReadOptions,
  ScanOptions,
  Snapshot,
  SnapshotOptions,
  Versioned,
} from "../../../engine/client/reads/snapshot.ts";
import { batchGetKeys, scanPages } from "./unconverted-reads.ts";
import type { Transaction } from "../../../engine/client/txn/transaction.ts";
import type { PutOptions } from "../../../engine/client/writes/transaction-options.ts";
import type { RetryOptions, TxnClient } from "../../../engine/client/txn/txn-client.ts";
import { isTraced } from "../tracing.ts";
import type { Side } from "./codec-call.ts";
import type { Codec } from "./codecs.ts";
import { tagOf } from "./fields.ts";
import { refuseMigrationsIn } from "./migrations.ts";
import type { StandardSchema } from "./schema.ts";
import { checked, warnOfUndefinedBounds } from "./subspace-mistakes.ts";
import { SUBSPACE_FORMAT } from "./subspace-range.ts";
import type {
  Entry,
  SubspaceClearOptions,
  SubspaceEvent,
  SubspaceOptions,
  SubspaceRange,
  SubspaceScanOptions,
  SubspaceWatchOptions,
} from "./subspace-types.ts";
import { keyMisuse, SubspaceValues } from "./subspace-values.ts";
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

/** It only refuses: the client warns of unknown options. */
const OPTIONS = new OptionChecker(TXN_CLIENT_RULES, undefined);

/** Typed access to the keys of one prefix. Made by `subspace`. */
export class Subspace<Key, Value, Input = Value> {
  readonly #format: TupleFormat;
  readonly #values: SubspaceValues<Value, Input>;
  readonly #warnedBounds = new Set<string>();

  constructor(format: TupleFormat, values: SubspaceValues<Value, Input>) {
    Object.defineProperty(this, SUBSPACE_FORMAT, { value: format });
    this.#format = format;
    this.#values = values;
  }

  /** The key as it is stored, for calls that take bytes, such as `lockKeys`. */
  pack(key: Key): Uint8Array {
    return keyToBytes(this.#format.packKey(key));
  }

  /** The key of stored bytes, such as `error.key`; undefined if it is not of this subspace. */
  unpack(bytes: Uint8Array | undefined): Key | undefined {
    if (!bytes) return bytes;
    if (!(bytes instanceof Uint8Array) && tagOf(bytes) !== "Uint8Array") return undefined;
    return this.#format.unpackKey(keyFromBytes(bytes)) as Key | undefined;
  }

  /** The value, or undefined if there is none. */
  async get(
    from: Transaction | Snapshot | TxnClient,
    key: Key,
    options: ReadOptions & SnapshotOptions = {},
  ): Promise<Value | undefined> {
    const reader = checked(from, "get");
    const packed = this.pack(key);
    return this.#decodeIfAny(packed, await reader.get(packed, options));
  }

  /** As `get`, with the timestamp of the commit that wrote the value. */
  async getWithCommitTs(
    from: Transaction | Snapshot | TxnClient,
    key: Key,
    options: ReadOptions & SnapshotOptions = {},
  ): Promise<Versioned<Value> | undefined> {
    const reader = checked(from, "getWithCommitTs");
    const packed = this.pack(key);
    const found = await reader.getWithCommitTs(packed, options);
    return found && { ...found, value: this.#values.decode(packed, found.value) };
  }

  /** Whether the key exists. */
  async has(
    from: Transaction | Snapshot | TxnClient,
    key: Key,
    options: ReadOptions & SnapshotOptions = {},
  ): Promise<boolean> {
    return (await checked(from, "get").get(this.pack(key), options)) !== undefined;
  }

  /** Locks the key and returns its newest value. Only in a pessimistic transaction. */
  async getForUpdate(
    from: Transaction,
    key: Key,
    options: ReadOptions = {},
  ): Promise<Value | undefined> {
    const reader = checked(from, "getForUpdate");
    const packed = this.pack(key);
    return this.#decodeIfAny(packed, await reader.getForUpdate(packed, options));
  }

  /** The values in the order of `keys`, with undefined for those that do not exist. */
  async batchGet(
    from: Transaction | Snapshot | TxnClient,
    keys: readonly Key[],
    options: ReadOptions & SnapshotOptions = {},
  ): Promise<(Value | undefined)[]> {
    const reader = checked(from, "batchGet");
    const packed = listOf("keys", keys).map((key) => this.#format.packKey(key));
    // The subscribers of the tracing channel get the usual result.
    const direct = isTraced() ? undefined : batchGetKeys(reader, packed, options);
    const found =
      direct === undefined
        ? byKey(await reader.batchGet(packed.map(keyToBytes), options))
        : await direct;
    return packed.map((key) => this.#decodeIfAny(key, found.get(key)?.value));
  }

  /** The entries of a range, in key order or its reverse. */
  async *scan(
    from: Transaction | Snapshot | TxnClient,
    options: SubspaceScanOptions<Key> & SnapshotOptions = {},
  ): AsyncGenerator<Entry<Key, Value>, void, undefined> {
    const reader = checked(from, "scan");
    const { prefix, start, end } = this.#rangeOf(options, SCAN_RULES);
    if ((options as ScanOptions).keysOnly === true)
      misuse("keysOnly", "left out in a subspace", true);
    const last = isAbsent(options.after)
      ? undefined
      : this.#format.packLeading(options.after, "after");
    const after =
      last === undefined ? last : keyToBytes(options.reverse === true ? last : afterTuple(last));
    const range = { ...options, prefix, start, end, after };
    const pages = scanPages(reader, range);
    if (pages === undefined) {
      for await (const { key, value, expiresAtMs } of reader.scan(range))
        yield this.#entryOf(keyFromBytes(key), value, expiresAtMs);
      return;
    }
    for (let page; (page = pages.next()) !== undefined;) {
      for (const { key, value, expiresAtMs } of await page) {
        pages.observeUpTo(key);
        yield this.#entryOf(key, value, expiresAtMs);
      }
    }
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
    const range = { ...options, ...this.#rangeOf(options, DELETE_RANGE_RULES) };
    checked(to, "delete");
    warnOfUndefinedBounds(options, this.#warnedBounds);
    if ("deleteRange" in to) return await to.deleteRange(range);
    const keys: Uint8Array[] = [];
    for await (const { key } of to.scan({ ...range, keysOnly: true })) keys.push(key);
    const { prefix: _prefix, start: _start, end: _end, ...call } = options;
    for (const key of keys) await to.delete(key, call);
    return keys.length;
  }

  /** The transactions that change a range, as `TxnClient.watch`. */
  watch(
    client: TxnClient,
    options: SubspaceWatchOptions<Key> = {},
  ): AsyncGenerator<SubspaceEvent<Key, Value>, void, undefined> {
    // Not within the generator: the watch takes its position at the call.
    const events = checked(client, "watch").watch({
      ...options,
      ...this.#rangeOf(options, WATCH_RULES),
    });
    return interruptible(this.#decodeEvents(events), () => events.return());
  }

  async *#decodeEvents(
    events: AsyncIterable<WatchEvent>,
  ): AsyncGenerator<SubspaceEvent<Key, Value>, void, undefined> {
    for await (const event of events) {
      const changes = event.changes.map(({ key, value, previous, expiresAtMs }) =>
        withExpiry(
          {
            key: this.#keyOf(keyFromBytes(key)),
            value: this.#decodeIfAny(key, value),
            previous: this.#decodePrevious(key, previous),
            deleted: value === undefined,
          },
          expiresAtMs,
        ),
      );
      yield { ...event, changes };
    }
  }

  #rangeOf(
    options: SubspaceRange<Key>,
    rules: OptionRules,
  ): Record<"prefix" | "start" | "end", Uint8Array> {
    if (!isRecord(options)) misuse("options", "an object", options);
    const {
      prefix: leading,
      start: lower,
      end: upper,
      after: _,
      ...others
    }: SubspaceRange<Key> & { readonly after?: unknown } = options;
    // The client is given all bounds, and would take a misnamed one for the caller's own field.
    OPTIONS.check(others, rules);
    const prefix = this.#format.packLeading(leading ?? [], "prefix");
    const start = this.#format.packLeading(lower ?? [], "start");
    const last = afterTuple(prefix);
    const end = isAbsent(upper) ? last : this.#format.packLeading(upper, "end");
    return {
      prefix: keyToBytes(prefix),
      start: keyToBytes(start),
      end: keyToBytes(end < last ? end : last),
    };
  }

  #entryOf(key: Packed, bytes: Uint8Array, expiresAtMs: number | undefined): Entry<Key, Value> {
    const entry = { key: this.#keyOf(key), value: this.#values.decode(key, bytes) };
    return withExpiry(entry, expiresAtMs);
  }

  #keyOf(packed: Packed): Key {
    const key = this.#format.unpackKey(packed);
    if (key !== undefined) return key as Key;
    throw keyMisuse(keyToBytes(packed), "does not have the subspace's key types");
  }

  #encode(key: Key, value: Input | Value, side?: Side): [Uint8Array, Uint8Array] {
    const packed = this.pack(key);
    return [packed, this.#values.encode(packed, value, side)];
  }

  #decodeIfAny(key: Uint8Array | Packed, bytes: Uint8Array | undefined): Value | undefined {
    return bytes === undefined ? undefined : this.#values.decode(key, bytes);
  }

  /** The change that replaces a value of an old shape is valid, and must be delivered. */
  #decodePrevious(key: Uint8Array, bytes: Uint8Array | undefined): Value | undefined {
    try {
      return this.#decodeIfAny(key, bytes);
    } catch {
      return undefined;
    }
  }
}

const byKey = (pairs: readonly KeyValue[]): ReadonlyMap<Packed, KeyValue> =>
  new Map(pairs.map((pair) => [keyFromBytes(pair.key), pair]));
