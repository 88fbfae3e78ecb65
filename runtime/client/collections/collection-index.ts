/** The calls of one index of a collection. */
import { type Key as Packed, keyFromBytes } from "../../../engine/base/bytes.ts";
import type { KeyRange } from "../../../engine/base/range.ts";
import { isAbsent, misuse, whole } from "../../../engine/client/arguments.ts";
import { type Pair, withExpiry } from "../../../engine/client/bytes.ts";
import { CALL_RULES, SCAN_RULES } from "../../../engine/client/options.ts";
import type { ReadOptions, Snapshot } from "../../../engine/client/reads/snapshot.ts";
import type { SnapshotOptions } from "../../../engine/client/reads/snapshot.ts";
import type { Transaction } from "../../../engine/client/txn/transaction.ts";
import type { TxnClient } from "../../../engine/client/txn/txn-client.ts";
import { cursorAt, pageRequestOf } from "../typed/page.ts";
import { checked } from "../typed/subspace-mistakes.ts";
import { boundsOf } from "../typed/subspace-range.ts";
import type { Entry, Page, PageOptions, SubspaceScanOptions } from "../typed/subspace-types.ts";
import { afterTuple } from "../typed/tuple.ts";
import { check, isMigrated } from "./audit.ts";
import type { IndexLayout } from "./layout.ts";
import { Maintenance } from "./maintenance.ts";
import { changedByMigration } from "./migration-check.ts";
import { type View, viewOf } from "./readiness.ts";
import { BATCH_KEYS, getPairs, isolated, OPTIONS, rangeAfter, readBatch } from "./reads.ts";
import type { BuildOptions, BuildProgress, IndexCheck, MaintenanceOptions } from "./types.ts";

/** An index of a collection. Its reads return records, in the order of the indexed elements. */
export class Index<Elements, Key, Value> {
  readonly #index: IndexLayout;

  constructor(index: IndexLayout) {
    this.#index = index;
  }

  /** The indexed elements of an entry's key, such as `error.key`; undefined for any other key. */
  unpack(bytes: Uint8Array | undefined): Elements | undefined {
    const { format, types } = this.#index;
    if (!ArrayBuffer.isView(bytes)) return undefined;
    return format.unpackKey(keyFromBytes(bytes))?.slice(0, types.length) as Elements | undefined;
  }

  /** The record with these elements, or undefined if there is none. Only for a unique index. */
  async get(
    from: Transaction | Snapshot | TxnClient,
    elements: Elements,
    options: ReadOptions & SnapshotOptions = {},
  ): Promise<Entry<Key, Value> | undefined> {
    const index = this.#index;
    if (!index.isUnique) misuse("the index of get()", "unique (for others, use page)", index.name);
    const key = index.format.packKey(elements);
    OPTIONS.check(options, CALL_RULES);
    const view = await viewOf(checked(from, "get"), index, options);
    const entries = await getPairs(view.reader, [key], view.options);
    return (await this.#recordsOf(view, [...entries.values()]))[0];
  }

  /** The records of a range. Those with equal elements come in the order of their keys. */
  async *scan(
    from: Transaction | Snapshot | TxnClient,
    options: SubspaceScanOptions<Elements> & SnapshotOptions = {},
  ): AsyncGenerator<Entry<Key, Value>, void, undefined> {
    const { after, reverse, limit = Infinity, pageSize = BATCH_KEYS } = options;
    let left = limit === Infinity ? limit : whole("limit", limit, 0);
    let { range, view } = await this.#open(from, options);
    const last = isAbsent(after) ? undefined : this.#index.format.packLeading(after, "after");
    if (last) range = rangeAfter(range, reverse === true ? last : afterTuple(last), reverse);
    for (const size = whole("pageSize", pageSize, 1); left > 0;) {
      const step = { ...view.options, reverse, limit: Math.min(left, size) };
      const { pairs, isFull } = await readBatch(view.reader, range, step);
      const records = await this.#recordsOf(view, pairs);
      left -= records.length;
      yield* records;
      if (!isFull) return;
      range = rangeAfter(range, pairs.at(-1)!.key, reverse);
    }
  }

  /** One page of `scan`, from one snapshot. */
  async page(
    from: Transaction | Snapshot | TxnClient,
    options: PageOptions<Elements> & SnapshotOptions = {},
  ): Promise<Page<Key, Value>> {
    const { limit, last: first, rest } = pageRequestOf(this.#index.format, options);
    const { reverse } = rest;
    const { range, view } = await this.#open(from, rest);
    const entries: Entry<Key, Value>[] = [];
    for (let last: Packed | undefined = first; ;) {
      const left = limit - entries.length;
      // One more entry shows whether there is a next page.
      const step = { ...view.options, reverse, limit: left + 1 };
      const ahead = last === undefined ? range : rangeAfter(range, last, reverse);
      const { pairs, isFull } = await readBatch(view.reader, ahead, step);
      const used = pairs.slice(0, left);
      entries.push(...(await this.#recordsOf(view, used)));
      last = used.at(-1)?.key ?? last;
      if (!isFull) return { entries, next: undefined };
      if (pairs.length > left && entries.length === limit)
        return { entries, next: cursorAt(last!, reverse) };
    }
  }

  /**
   * Registers the index, and fills it under traffic, or repairs it. Writers that lack the index are
   * refused from then on. A repeated call continues an interrupted one. With duplicates in a unique
   * index, it fails with `exists`, and the index is not ready.
   */
  async build(client: TxnClient, options: BuildOptions = {}): Promise<BuildProgress> {
    const { collection, name } = this.#index;
    return await new Maintenance(client, collection, name, options).build(this.#index);
  }

  /** Counts what differs from the records, as after writes that have bypassed the collection. */
  async check(from: Snapshot | TxnClient, options: MaintenanceOptions = {}): Promise<IndexCheck> {
    OPTIONS.check(options, CALL_RULES);
    return await check(this.#index, isolated(checked(from, "scan")), options);
  }

  /** Removes the index and its entries. Writers that lack it are accepted again. */
  async drop(client: TxnClient, options: MaintenanceOptions = {}): Promise<void> {
    const { collection, name } = this.#index;
    await new Maintenance(client, collection, name, options).drop();
  }

  async #open(
    from: Transaction | Snapshot | TxnClient,
    options: SubspaceScanOptions<Elements>,
  ): Promise<{ range: KeyRange; view: View }> {
    const range = boundsOf(this.#index.format, options, SCAN_RULES);
    const { prefix: _prefix, start: _start, end: _end, after: _after, ...others } = options;
    OPTIONS.check(others, SCAN_RULES);
    if (Reflect.get(others, "keysOnly") === true) misuse("keysOnly", "left out in an index", true);
    return { range, view: await viewOf(checked(from, "scan"), this.#index, others) };
  }

  /** Skips entries that disagree with their record, which only a bypassing write leaves. */
  async #recordsOf(view: View, entries: readonly Pair[]): Promise<Entry<Key, Value>[]> {
    const index = this.#index;
    const { collection } = index;
    const keys = entries.map((entry) => index.recordOf(entry));
    const records = await getPairs(view.reader, keys, view.options);
    const found: Entry<Key, Value>[] = [];
    for (const [i, key] of keys.entries()) {
      const record = records.get(key);
      if (record === undefined) continue;
      view.writer?.remember(key, record);
      const value = collection.values.decode(key, record.value) as Value;
      if (index.entryOfStored(key, value) === entries[i]!.key)
        found.push(withExpiry({ key: collection.keyOf(key) as Key, value }, record.expiresAtMs));
      else if (view.isOfEarlierVersion && isMigrated(index, record))
        throw changedByMigration(index);
    }
    return found;
  }
}
