/** The calls of one index of a collection. */
import { keyFromBytes } from "../../engine/base/bytes.ts";
import type { KeyRange } from "../../engine/base/range.ts";
import { isAbsent, misuse, whole } from "../core/arguments.ts";
import { withExpiry } from "../core/bytes.ts";
import { checkIndex } from "../core/collections/survey.ts";
import { isClient, rangeAfter } from "../core/collections/batches.ts";
import { countEntries } from "../core/collections/counts.ts";
import * as reads from "../core/collections/index-reads.ts";
import type { IndexLayout } from "../core/collections/layout.ts";
import { dropIndex } from "../core/collections/drop.ts";
import { buildIndex } from "../core/collections/maintenance.ts";
import type {
  BuildOptions,
  BuildProgress,
  IndexCheck,
  MaintenanceOptions,
} from "../core/collections/types.ts";
import { ClientError } from "../core/errors.ts";
import {
  CALL_RULES,
  type OptionRules,
  PRIORITY_RULE,
  RETRY_RULES,
  rule,
  SCAN_RULES,
} from "../core/options.ts";
import type { ReadOptions, Snapshot } from "../core/reads/snapshot.ts";
import type { SnapshotOptions } from "../core/reads/snapshot.ts";
import type { Transaction } from "../core/txn/transaction.ts";
import type { TxnClient } from "../core/txn/txn-client.ts";
import { cursorAt, pageRequestOf } from "../typed/page.ts";
import { checked } from "../typed/subspace-mistakes.ts";
import { boundsOf } from "../typed/subspace-range.ts";
import type { Entry, Page, PageOptions, SubspaceScanOptions } from "../typed/subspace-types.ts";
import { afterTuple, type TupleFormat } from "../typed/tuple.ts";
import { type Declaration, OPTIONS } from "./declaration.ts";

const onProgress = rule("a function", (value) => typeof value === "function", "progress");
export const MAINTENANCE_RULES: OptionRules = {
  ...CALL_RULES,
  priority: PRIORITY_RULE,
  separate: RETRY_RULES["separate"]!,
  onProgress,
};

/** An index of a collection. Its reads return records, in the order of the indexed elements. */
export class Index<Elements, Key, Value> {
  readonly #declaration: Declaration;
  readonly #index: IndexLayout;
  /** The format of the keys of entries. */
  readonly #format: TupleFormat;

  constructor(declaration: Declaration, index: IndexLayout) {
    this.#declaration = declaration;
    this.#index = index;
    this.#format = declaration.entryFormats.get(index.name)!;
  }

  /** The indexed elements of an entry's key, such as `error.key`; undefined for any other key. */
  unpack(bytes: Uint8Array | undefined): Elements | undefined {
    const { length } = this.#index.types;
    if (!ArrayBuffer.isView(bytes)) return undefined;
    return this.#format.unpackKey(keyFromBytes(bytes))?.slice(0, length) as Elements | undefined;
  }

  /** The record with these elements. Only a unique index has this call. */
  async get(
    from: Transaction | Snapshot | TxnClient,
    elements: Elements,
    options: ReadOptions & SnapshotOptions = {},
  ): Promise<Entry<Key, Value> | undefined> {
    const index = this.#index;
    if (!index.isUnique) misuse("the index of get()", "unique (for others, use page)", index.name);
    const key = this.#format.packKey(elements);
    OPTIONS.check(options, CALL_RULES);
    const row = await reads.getByIndex(checked(from, "get"), index, key, options);
    return row && this.#entryOf(row);
  }

  /** The records of a range. Those with equal elements come in the order of their keys. */
  async *scan(
    from: Transaction | Snapshot | TxnClient,
    options: SubspaceScanOptions<Elements> & SnapshotOptions = {},
  ): AsyncGenerator<Entry<Key, Value>, void, undefined> {
    const { range, rest } = scanOf(this.#format, options);
    for await (const rows of reads.scanIndex(checked(from, "scan"), this.#index, range, rest))
      for (const row of rows) yield this.#entryOf(row);
  }

  /** One page of `scan`, from one snapshot. */
  async page(
    from: Transaction | Snapshot | TxnClient,
    options: PageOptions<Elements> & SnapshotOptions = {},
  ): Promise<Page<Key, Value>> {
    const { limit, last: first, rest: scan } = pageRequestOf(this.#format, options);
    const { reverse } = scan;
    const { range, rest } = scanOf(this.#format, { ...scan, pageSize: undefined });
    const ahead = first === undefined ? range : rangeAfter(range, first, reverse);
    const page = { ...rest, limit };
    const { rows, last } = await reads.pageOfIndex(checked(from, "scan"), this.#index, ahead, page);
    return {
      entries: rows.map((row) => this.#entryOf(row)),
      next: last && cursorAt(last, reverse),
    };
  }

  /**
   * The number of entries that `scan` would list with these options. It fetches no records, so it
   * also counts the stale entries that a bypassing write has left.
   */
  async count(
    from: Transaction | Snapshot | TxnClient,
    options: SubspaceScanOptions<Elements> & SnapshotOptions = {},
  ): Promise<number> {
    const { range, rest } = scanOf(this.#format, options);
    return await countEntries(checked(from, "scan"), this.#index, range, rest);
  }

  /**
   * Registers the index, and fills it under traffic, or repairs it. Writers that lack the index are
   * refused from then on. A repeated call continues an interrupted one. With duplicates in a unique
   * index, it fails with `exists` and names the first 100. An index that was ready still serves all
   * other values.
   */
  async build(client: TxnClient, options: BuildOptions = {}): Promise<BuildProgress> {
    checkMaintenance(client, options);
    return await buildIndex(client, this.#index, options);
  }

  /** Counts what differs from the records, and lists the duplicates in a unique index. */
  async check(
    from: Snapshot | TxnClient,
    options: MaintenanceOptions = {},
  ): Promise<IndexCheck<Elements, Key>> {
    OPTIONS.check(options, CALL_RULES);
    const { listed, ...counts } = await checkIndex(checked(from, "scan"), this.#index, options);
    const duplicateRecords = listed.map(({ entry, record, owner }) => ({
      elements: this.#format.unpackKey(entry) as Elements,
      key: this.#declaration.keyOf(record) as Key,
      owner: this.#declaration.keyOf(owner) as Key,
    }));
    return listed.length === 0 ? counts : { ...counts, duplicateRecords };
  }

  /** Removes the index and its entries. Writers that lack it are accepted again. */
  async drop(client: TxnClient, options: MaintenanceOptions = {}): Promise<void> {
    checkMaintenance(client, options);
    await dropIndex(client, this.#index.collection, this.#index.name, options);
  }

  #entryOf({ key, value, expiresAtMs }: reads.Row): Entry<Key, Value> {
    const entry = { key: this.#declaration.keyOf(key) as Key, value: value as Value };
    return withExpiry(entry, expiresAtMs);
  }
}

/** Checks the options of a scan, and divides them into the range of keys and the rest. */
export function scanOf(
  format: TupleFormat,
  options: SubspaceScanOptions<any> & SnapshotOptions,
): {
  readonly range: KeyRange;
  readonly rest: Omit<typeof options, "prefix" | "start" | "end" | "after">;
} {
  const range = boundsOf(format, options, SCAN_RULES);
  const { prefix: _prefix, start: _start, end: _end, after, ...rest } = options;
  const { reverse, limit = Infinity, pageSize } = rest;
  OPTIONS.check(rest, SCAN_RULES);
  if (limit !== Infinity) whole("limit", limit, 0);
  if (pageSize !== undefined) whole("pageSize", pageSize, 1);
  if (Reflect.get(rest, "keysOnly") === true) misuse("keysOnly", "left out in a collection", true);
  if (isAbsent(after)) return { range, rest };
  const last = format.packLeading(after, "after");
  return { range: rangeAfter(range, reverse === true ? last : afterTuple(last), reverse), rest };
}

/** Checks the arguments of `build`, `drop` or `migrate`. */
export function checkMaintenance(
  client: TxnClient,
  options: MaintenanceOptions,
  rules: OptionRules = MAINTENANCE_RULES,
): void {
  const text = "an index is built or dropped with a client, not within a transaction";
  if (!isClient(checked(client, "get"))) throw new ClientError("misuse", text);
  OPTIONS.check(options, rules);
}
