/**
 * Typed keys and values under one prefix. A subspace only encodes and decodes: it is given the
 * transaction, snapshot or client with each call, so it works with every kind of connection.
 */
import { compareBytes, keyFromBytes } from "../../../engine/base/bytes.ts";
import { isAbsent, isObject, listOf, misuse } from "../../../engine/client/arguments.ts";
import { keyText, withExpiry } from "../../../engine/client/bytes.ts";
import { refuseIgnored } from "../../../engine/client/delete-options.ts";
import { ClientError } from "../../../engine/client/errors.ts";
import { interruptible } from "../../../engine/client/feed/interruptible.ts";
import type { WatchEvent, WatchOptions } from "../../../engine/client/feed/watch.ts";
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
} from "../../../engine/client/snapshot.ts";
import type { Transaction } from "../../../engine/client/transaction.ts";
import type { PutOptions } from "../../../engine/client/transaction-options.ts";
import type { RetryOptions, TxnClient } from "../../../engine/client/txn-client.ts";
import { FOR_KEY, type KeyedCodec } from "./checked-codec.ts";
import { type Codec, codecs } from "./codecs.ts";
import { isBytesCodec, isSchema, type StandardSchema } from "./schema.ts";
import {
  afterTuple,
  type KeyOf,
  type KeyPart,
  type KeyPartTypes,
  type KeyPrefix,
  TupleFormat,
} from "./tuple.ts";
import { SUBSPACE_FORMATS } from "./subspace-range.ts";

/** A range of a subspace; all of it by default. Each bound is a key or its leading parts. */
export interface SubspaceRange<Key> {
  /** Only keys that begin with these parts. */
  readonly prefix?: KeyPrefix<Key> | undefined;
  /** Inclusive. */
  readonly start?: KeyPrefix<Key> | undefined;
  /** Exclusive, also of the keys that begin with it. */
  readonly end?: KeyPrefix<Key> | undefined;
}

/** The options of a scan, with typed bounds. */
export interface SubspaceScanOptions<Key>
  extends SubspaceRange<Key>, Omit<ScanOptions, "prefix" | "start" | "end" | "after" | "keysOnly"> {
  /** Continues after all keys that begin with it, in the direction of the scan. */
  readonly after?: KeyPrefix<Key> | undefined;
}

/** The options of a watch, with typed bounds. */
export interface SubspaceWatchOptions<Key>
  extends SubspaceRange<Key>, Omit<WatchOptions, "prefix" | "start" | "end"> {}

/** The options of `deleteRange`, with typed bounds. */
export interface SubspaceClearOptions<Key> extends SubspaceRange<Key>, RetryOptions {}

/** A key of a subspace and its value. */
export interface Entry<Key, Value> {
  /** Without the subspace's prefix. */
  readonly key: Key;
  /** Decoded. */
  readonly value: Value;
  /** Set if the value was written with `expireInMs`: when it expires, in Unix milliseconds. */
  readonly expiresAtMs?: number;
}

/** What a transaction did to one key of a subspace. */
export interface SubspaceChange<Key, Value> {
  /** Without the subspace's prefix. */
  readonly key: Key;
  /** Undefined if the key was deleted. */
  readonly value: Value | undefined;
  /** Undefined if the key did not exist, if the codec rejects the old value, and in a snapshot. */
  readonly previous: Value | undefined;
  /** Tells a delete from a put where the value itself is undefined, as with `codecs.none`. */
  readonly deleted: boolean;
  /** Set if `value` expires: when, in Unix milliseconds. The expiry itself is no event. */
  readonly expiresAtMs?: number;
}

/** What was committed to a subspace at one timestamp. */
export interface SubspaceEvent<Key, Value> extends Omit<WatchEvent, "changes"> {
  /** In key order. */
  readonly changes: readonly SubspaceChange<Key, Value>[];
}

/**
 * The keys that begin with `prefix`, followed by parts of the types in `key`, with values of the
 * codec `value`: `subspace("jobs", { key: ["integer"], value: codecs.json<Job>() })`.
 */
export function subspace<const Types extends readonly (keyof KeyPartTypes)[], Value, Input = Value>(
  prefix: string | readonly KeyPart[],
  types: { readonly key: Types; readonly value: Codec<Value, Input> },
): Subspace<KeyOf<Types>, Value, Input>;
/** A Standard Schema as `value` stands for `codecs.json(schema)`. */
export function subspace<const Types extends readonly (keyof KeyPartTypes)[], Value, Input>(
  prefix: string | readonly KeyPart[],
  types: { readonly key: Types; readonly value: StandardSchema<Input, Value> },
): Subspace<KeyOf<Types>, Value, Input>;
/** The implementation of both. */
export function subspace<Value, Input>(
  prefix: string | readonly KeyPart[],
  types: {
    readonly key: readonly (keyof KeyPartTypes)[];
    readonly value: Codec<Value, Input> | StandardSchema<Input, Value>;
  },
): Subspace<unknown, Value, Input> {
  if (!isRecord(types)) misuse("the types of a subspace", "{ key, value }", types);
  const { key, value: given } = types;
  const value =
    isSchema(given) && !isBytesCodec(given) ? codecs.json(given) : (given as Codec<Value, Input>);
  if (typeof value?.encode !== "function" || typeof value.decode !== "function")
    misuse("value", "a codec such as codecs.text or codecs.json(), or a schema", value);
  const parts = typeof prefix === "string" ? [prefix] : listOf("prefix", prefix);
  if (parts.length === 0) misuse("prefix", "a string or an array with at least one part", prefix);
  return new Subspace(new TupleFormat(parts, key), value);
}

/** Typed access to the keys of one prefix. Made by `subspace`. */
export class Subspace<Key, Value, Input = Value> {
  readonly #format: TupleFormat;
  readonly #codec: KeyedCodec<Value, Input>;

  constructor(format: TupleFormat, codec: Codec<Value, Input>) {
    SUBSPACE_FORMATS.set(this, format);
    this.#format = format;
    this.#codec = codec;
  }

  /** The key as it is stored, for calls that take bytes, such as `lockKeys`. */
  pack(key: Key): Uint8Array {
    return this.#format.packKey(key);
  }

  /** The key of stored bytes, such as `error.key`; undefined if it is not of this subspace. */
  unpack(bytes: Uint8Array | undefined): Key | undefined {
    return (bytes && this.#format.unpackKey(bytes)) as Key | undefined;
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
    return found && { ...found, value: this.#decode(packed, found.value) };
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
    const packed = listOf("keys", keys).map((key) => this.pack(key));
    const pairs = await reader.batchGet(packed, options);
    const found = new Map(pairs.map(({ key, value }) => [keyFromBytes(key), value]));
    return packed.map((key) => this.#decodeIfAny(key, found.get(keyFromBytes(key))));
  }

  /** The entries of a range, in key order or its reverse. */
  async *scan(
    from: Transaction | Snapshot | TxnClient,
    options: SubspaceScanOptions<Key> & SnapshotOptions = {},
  ): AsyncGenerator<Entry<Key, Value>, void, undefined> {
    const reader = checked(from, "scan");
    const range = this.#rangeOf(options, SCAN_RULES);
    if ((options as ScanOptions).keysOnly === true)
      misuse("keysOnly", "left out in a subspace", true);
    const last = isAbsent(options.after)
      ? undefined
      : this.#format.packPrefix(options.after, "after");
    const after = last === undefined || options.reverse === true ? last : afterTuple(last);
    for await (const { key, value, expiresAtMs } of reader.scan({ ...options, ...range, after })) {
      yield withExpiry({ key: this.#keyOf(key), value: this.#decode(key, value) }, expiresAtMs);
    }
  }

  /** Writes the key in a transaction, or through a client in a transaction of its own. */
  async put(
    to: Transaction | TxnClient,
    key: Key,
    value: Input | Value,
    options: RetryOptions & PutOptions = {},
  ): Promise<void> {
    await checked(to, "put").put(...this.#encode(key, value), options);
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
            key: this.#keyOf(key),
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
    const { prefix: leading, start: lower, end: upper, ...rest }: SubspaceRange<Key> = options;
    // The client is given all bounds, and would take a misnamed one for the caller's own field.
    const { after: _, ...others } = rest as { after?: unknown };
    new OptionChecker(TXN_CLIENT_RULES, undefined).check(others, rules);
    const prefix = this.#format.packPrefix(leading ?? [], "prefix");
    const start = this.#format.packPrefix(lower ?? [], "start");
    const last = afterTuple(prefix);
    const end = isAbsent(upper) ? last : this.#format.packPrefix(upper, "end");
    return { prefix, start, end: compareBytes(end, last) < 0 ? end : last };
  }

  #keyOf(bytes: Uint8Array): Key {
    const key = this.unpack(bytes);
    if (key === undefined) throw keyMisuse(bytes, "does not have the subspace's key types");
    return key;
  }

  #codecOf(key: Uint8Array): Codec<Value, Input> {
    return this.#codec[FOR_KEY]?.(keyFromBytes(key)) ?? this.#codec;
  }

  #encode(key: Key, value: Input | Value): [Uint8Array, Uint8Array] {
    const packed = this.pack(key);
    try {
      return [packed, this.#codecOf(packed).encode(value as Input)];
    } catch (error) {
      throw keyMisuse(packed, "cannot be given this value", error);
    }
  }

  #decode(key: Uint8Array, bytes: Uint8Array): Value {
    try {
      return this.#codecOf(key).decode(bytes);
    } catch (error) {
      throw keyMisuse(key, "has a value that the codec cannot decode", error);
    }
  }

  #decodeIfAny(key: Uint8Array, bytes: Uint8Array | undefined): Value | undefined {
    return bytes === undefined ? undefined : this.#decode(key, bytes);
  }

  /** The change that replaces a value of an old shape is valid, and must be delivered. */
  #decodePrevious(key: Uint8Array, bytes: Uint8Array | undefined): Value | undefined {
    try {
      return bytes === undefined ? undefined : this.#codecOf(key).decode(bytes);
    } catch {
      return undefined;
    }
  }
}

/** Untyped callers leave out the first argument, or pass a client where a transaction is needed. */
function checked<Target>(target: Target, method: string): Target {
  if (isObject(target) && typeof target[method] === "function") return target;
  if (isObject(target) && typeof target["transaction"] === "function") {
    const remedy = "call it inside client.transaction(async (t) => ...), and pass t";
    throw new ClientError("misuse", `${method}() needs a transaction, not a client: ${remedy}`);
  }
  return misuse("the first argument", `a transaction or client that has ${method}()`, target);
}

function keyMisuse(key: Uint8Array, problem: string, cause?: unknown): ClientError {
  const detail = cause instanceof Error ? `: ${cause.message}` : "";
  const error = new ClientError(
    "misuse",
    `key ${keyText(keyFromBytes(key))} ${problem}${detail}`,
    key,
  );
  if (cause !== undefined) error.cause = cause;
  return error;
}
