/** The reads that subspaces and collections share. */
import { type Key as Packed, keyFromBytes, keyToBytes } from "../../engine/base/bytes.ts";
import { isAbsent, listOf, misuse } from "../core/arguments.ts";
import { withExpiry } from "../core/bytes.ts";
import { keyMisuse } from "../core/collections/errors.ts";
import type { ReadObserver, RecordRead } from "../core/collections/read-observer.ts";
import { interruptible } from "../core/feed/interruptible.ts";
import type { WatchEvent } from "../core/feed/watch.ts";
import { SCAN_RULES, WATCH_RULES } from "../core/options.ts";
import type {
  ReadOptions,
  ScanOptions,
  Snapshot,
  SnapshotOptions,
  Versioned,
} from "../core/reads/snapshot.ts";
import type { Transaction } from "../core/txn/transaction.ts";
import type { TxnClient } from "../core/txn/txn-client.ts";
import { getPairs, scanPages } from "../core/txn/unconverted-reads.ts";
import { tagOf } from "./fields.ts";
import { cursorAt, pageRequestOf } from "./page.ts";
import { checked } from "./subspace-mistakes.ts";
import { rangeOptionsOf, SUBSPACE_FORMAT } from "./subspace-range.ts";
import type {
  Entry,
  Page,
  PageOptions,
  SubspaceEvent,
  SubspaceScanOptions,
  SubspaceWatchOptions,
} from "./subspace-types.ts";
import type { SubspaceValues } from "./subspace-values.ts";
import { afterTuple, type KeyPrefix, type TupleFormat } from "./tuple.ts";

/** The reads of a `Subspace` or a `Collection`. */
export class SubspaceReads<Key, Value> {
  readonly #format: TupleFormat;
  readonly #values: SubspaceValues<Value, any>;
  readonly #observerOf: ObserverOf | undefined;
  readonly #onRead: OnRead | undefined;

  constructor(
    format: TupleFormat,
    values: SubspaceValues<Value, any>,
    observerOf?: ObserverOf,
    onRead?: OnRead,
  ) {
    this.#onRead = onRead;
    this.#observerOf = observerOf;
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
    // An observer also needs the expiry.
    if (this.#observerOf?.(reader, true))
      return (await this.getWithCommitTs(reader, key, options))?.value;
    const packed = this.pack(key);
    return this.#decodeIfAny(packed, await reader.get(packed, options), reader);
  }

  /** As `get`, with the timestamp of the commit that wrote the value. */
  async getWithCommitTs(
    from: Transaction | Snapshot | TxnClient,
    key: Key,
    options: ReadOptions & SnapshotOptions = {},
  ): Promise<Versioned<Value> | undefined> {
    const reader = checked(from, "getWithCommitTs");
    const packed = this.pack(key);
    const observer = this.#observerOf?.(reader, true);
    const found = await inTurnOf(observer, packed, options, () =>
      reader.getWithCommitTs(packed, options),
    );
    observer?.remember(keyFromBytes(packed), found);
    const value = this.#decodeIfAny(packed, found?.value, reader) as Value;
    return found && { ...found, value };
  }

  /** Whether the key exists. */
  async has(
    from: Transaction | Snapshot | TxnClient,
    key: Key,
    options: ReadOptions & SnapshotOptions = {},
  ): Promise<boolean> {
    const reader = checked(from, "get");
    const packed = this.pack(key);
    const observer = this.#observerOf?.(reader, false);
    return (
      (await inTurnOf(observer, packed, options, () => reader.get(packed, options))) !== undefined
    );
  }

  /** Locks the key and returns its newest value. Only in a pessimistic transaction. */
  async getForUpdate(
    from: Transaction,
    key: Key,
    options: ReadOptions = {},
  ): Promise<Value | undefined> {
    const reader = checked(from, "getForUpdate");
    const packed = this.pack(key);
    const observer = this.#observerOf?.(reader, false);
    const read = { keys: [keyFromBytes(packed)], takesLock: true, options };
    const found = await inTurn(observer, read, () => reader.getForUpdate(packed, options));
    return this.#decodeIfAny(packed, found, reader);
  }

  /** The values in the order of `keys`, with undefined for those that do not exist. */
  async batchGet(
    from: Transaction | Snapshot | TxnClient,
    keys: readonly Key[],
    options: ReadOptions & SnapshotOptions = {},
  ): Promise<(Value | undefined)[]> {
    const reader = checked(from, "batchGet");
    const packed = listOf("keys", keys).map((key) => this.#format.packKey(key));
    const observer = this.#observerOf?.(reader, true);
    const needCommitTs = observer !== undefined;
    const found = await inTurn(observer, { keys: packed, options }, () =>
      getPairs(reader, packed, options, needCommitTs),
    );
    if (observer) for (const key of packed) observer.remember(key, found.get(key));
    return packed.map((key) => this.#decodeIfAny(key, found.get(key)?.value, reader));
  }

  /** The entries of a range, in key order or its reverse. */
  async *scan(
    from: Transaction | Snapshot | TxnClient,
    options: SubspaceScanOptions<Key> & SnapshotOptions = {},
  ): AsyncGenerator<Entry<Key, Value>, void, undefined> {
    const reader = checked(from, "scan");
    const { prefix, start, end } = rangeOptionsOf(this.#format, options, SCAN_RULES);
    if ((options as ScanOptions).keysOnly === true)
      misuse("keysOnly", "left out in a subspace", true);
    const last = isAbsent(options.after)
      ? undefined
      : this.#format.packLeading(options.after, "after");
    const after =
      last === undefined ? last : keyToBytes(options.reverse === true ? last : afterTuple(last));
    const range = { ...options, prefix, start, end, after };
    const observer = this.#observerOf?.(reader, true);
    const pages = scanPages(reader, range);
    if (pages === undefined) {
      const pairs = reader.scan(range);
      for await (const pair of observer ? begunInTurn(observer, options, pairs) : pairs) {
        const key = keyFromBytes(pair.key);
        observer?.remember(key, pair);
        yield this.#entryOf(key, pair.value, pair.expiresAtMs, reader);
      }
      return;
    }
    const first = inTurn(observer, { options }, async () => await pages.next());
    for (let page = await first; page !== undefined; page = await pages.next()) {
      for (const pair of page) {
        pages.observeUpTo(pair.key);
        observer?.remember(pair.key, pair);
        yield this.#entryOf(pair.key, pair.value, pair.expiresAtMs, reader);
      }
    }
  }

  /** One page of `scan`, from one snapshot. Pass its `next` as the `cursor` of the next call. */
  async page(
    from: Transaction | Snapshot | TxnClient,
    options: PageOptions<Key> & SnapshotOptions = {},
  ): Promise<Page<Key, Value>> {
    const { limit, last, rest } = pageRequestOf(this.#format, options);
    const after = (last && this.#keyOf(last)) as KeyPrefix<Key> | undefined;
    const entries: Entry<Key, Value>[] = [];
    // One more entry shows whether there is a next page.
    for await (const entry of this.scan(from, { ...rest, after, limit: limit + 1 }))
      entries.push(entry);
    if (entries.splice(limit).length === 0) return { entries, next: undefined };
    return { entries, next: cursorAt(this.#format.packKey(entries.at(-1)!.key), rest.reverse) };
  }

  /** The transactions that change a range, as `TxnClient.watch`. */
  watch(
    client: TxnClient,
    options: SubspaceWatchOptions<Key> = {},
  ): AsyncGenerator<SubspaceEvent<Key, Value>, void, undefined> {
    // Not within the generator: the watch takes its position at the call.
    const events = checked(client, "watch").watch({
      ...options,
      ...rangeOptionsOf(this.#format, options, WATCH_RULES),
    });
    return interruptible(this.#decodeEvents(events, client), () => events.return());
  }

  async *#decodeEvents(
    events: AsyncIterable<WatchEvent>,
    client: TxnClient,
  ): AsyncGenerator<SubspaceEvent<Key, Value>, void, undefined> {
    for await (const event of events) {
      const changes = event.changes.map(({ key, value, previous, expiresAtMs }) =>
        withExpiry(
          {
            key: this.#keyOf(keyFromBytes(key)),
            value: this.#decodeIfAny(key, value, client),
            previous: this.#decodePrevious(key, previous, client),
            deleted: value === undefined,
          },
          expiresAtMs,
        ),
      );
      yield { ...event, changes };
    }
  }

  #entryOf(
    key: Packed,
    bytes: Uint8Array,
    expiresAtMs: number | undefined,
    from: object,
  ): Entry<Key, Value> {
    const entry = { key: this.#keyOf(key), value: this.#decodeIfAny(key, bytes, from) as Value };
    return withExpiry(entry, expiresAtMs);
  }

  #keyOf(packed: Packed): Key {
    const key = this.#format.unpackKey(packed);
    if (key !== undefined) return key as Key;
    throw keyMisuse(keyToBytes(packed), "does not have the subspace's key types");
  }

  #decodeIfAny(
    key: Uint8Array | Packed,
    bytes: Uint8Array | undefined,
    from: object,
  ): Value | undefined {
    this.#onRead?.(from, key, bytes);
    return bytes === undefined ? undefined : this.#values.decode(key, bytes, from);
  }

  /** The change that replaces a value of an old shape is valid, and must be delivered. */
  #decodePrevious(
    key: Uint8Array,
    bytes: Uint8Array | undefined,
    client: TxnClient,
  ): Value | undefined {
    try {
      return this.#decodeIfAny(key, bytes, client);
    } catch {
      return undefined;
    }
  }
}

/** Gets each result, which is undefined for a key that does not exist. */
type OnRead = (from: object, key: Uint8Array | Packed, bytes: Uint8Array | undefined) => void;
type ObserverOf = (reader: object, remembers: boolean) => ReadObserver | undefined;

const inTurn = <T>(
  observer: ReadObserver | undefined,
  read: RecordRead,
  start: () => Promise<T>,
): Promise<T> => (observer === undefined ? start() : observer.inTurn(read, start));

/** For a read of one key. */
const inTurnOf = <T>(
  observer: ReadObserver | undefined,
  key: Uint8Array,
  options: ReadOptions,
  start: () => Promise<T>,
): Promise<T> =>
  observer === undefined ? start() : observer.inTurn({ keys: [keyFromBytes(key)], options }, start);

/** A scan sees the writes that its transaction has made when it is asked for its first pair. */
function begunInTurn<T>(
  observer: ReadObserver,
  options: ReadOptions,
  scan: AsyncIterable<T>,
): AsyncIterable<T> {
  const pairs = scan[Symbol.asyncIterator]();
  let hasBegun = false;
  const iterator: AsyncIterator<T> = {
    next() {
      if (hasBegun) return pairs.next();
      hasBegun = true;
      return observer.inTurn({ options }, () => pairs.next());
    },
    return: async () => (await pairs.return?.()) ?? { done: true, value: undefined },
  };
  return { [Symbol.asyncIterator]: () => iterator };
}
