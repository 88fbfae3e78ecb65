/** A transaction's uncommitted writes, which overlay its snapshot. */
import { type Key, keyAfter } from "../../../engine/base/bytes.ts";
import { EVERYWHERE, type KeyRange } from "../../../engine/base/range.ts";
import * as tree from "../../../engine/base/tree.ts";
import type { Tree } from "../../../engine/base/tree.ts";
import type { Pair } from "../bytes.ts";
import { PAGE, type Page, type PageRequest } from "../routing/paging.ts";

export type Write =
  | { readonly type: "put"; readonly value: Uint8Array; readonly expiresAtMs: number }
  /** A put that fails the transaction where the key exists. */
  | { readonly type: "insert"; readonly value: Uint8Array; readonly expiresAtMs: number }
  | { readonly type: "delete" }
  /** Inserted and then deleted: nothing is written, but the key must still not exist. */
  | { readonly type: "absent" }
  /** Writes nothing, but conflicts with other transactions' writes. */
  | { readonly type: "lock" };

/** Bounds the time of one sort. */
const MAX_UNSORTED = 1 << 16;

export class Buffer {
  #sorted: Tree<Write> = tree.empty();
  /** The changes since `#sorted` was last needed. Most transactions need no order until the end. */
  #unsorted: Map<Key, Write> | undefined;
  #size = 0;
  /** The writes together with those that are only assumed, once there are such. */
  #withAssumed: Buffer | undefined;

  get size(): number {
    return this.#size;
  }

  set(key: Key, write: Write): void {
    this.#withAssumed?.set(key, write);
    const before = this.get(key);
    if (before === undefined) this.#size += 1;
    else if (write.type === "lock") return;
    const unsorted = (this.#unsorted ??= new Map());
    unsorted.set(key, before === undefined ? write : after(before, write));
    if (unsorted.size === MAX_UNSORTED) this.#current();
  }

  /** Notes a pair that is known to be stored, but that the snapshot may lack. Nothing writes it. */
  assume(key: Key, value: Uint8Array, expiresAtMs: number): void {
    (this.#withAssumed ??= this.copy()).set(key, { type: "put", value, expiresAtMs });
  }

  /** Whether `key`, which has no write other than a lock, has been given to `assume`. */
  assumes(key: Key): boolean {
    return this.#withAssumed?.overrides(key) === true;
  }

  get(key: Key): Write | undefined {
    const sorted = this.#sorted;
    return this.#unsorted?.get(key) ?? (sorted.size === 0 ? undefined : tree.get(sorted, key));
  }

  /** The buffered pairs, and the `rest` of the keys, which must be read from the snapshot. */
  lookUp(keys: Iterable<Key>): { readonly found: Map<Key, Pair>; readonly rest: readonly Key[] } {
    const found = new Map<Key, Pair>();
    const rest: Key[] = [];
    for (const key of keys) {
      const own = this.get(key);
      const value = own && valueOf(own);
      if (value !== undefined) found.set(key, { key, value, expiresAtMs: expiryOf(own) });
      else if (own === undefined || own.type === "lock") rest.push(key);
    }
    return { found, rest };
  }

  /** Yields the writes in ascending order of keys. */
  entries({ start, end }: KeyRange = EVERYWHERE): IterableIterator<readonly [Key, Write]> {
    return tree.entries(this.#current(), start, end);
  }

  /** As `entries`, without building a tree that a commit would not use. */
  all(): readonly (readonly [Key, Write])[] {
    if (this.#sorted.size > 0) return [...this.entries()];
    return this.#unsortedKeys().map((key) => [key, this.#unsorted!.get(key)!]);
  }

  /** As `copy`, with the pairs of `assume` as puts. */
  copyWithAssumed(): Buffer {
    return (this.#withAssumed ?? this).copy();
  }

  /** The writes so far. The copy shares their tree, and later writes do not change it. */
  copy(): Buffer {
    const copy = new Buffer();
    copy.#sorted = this.#current();
    copy.#size = this.#size;
    return copy;
  }

  /** Whether a read of `key` is answered from the buffer. */
  overrides(key: Key): boolean {
    return (this.get(key)?.type ?? "lock") !== "lock";
  }

  /**
   * The page of the snapshot that a page of the transaction needs. A store counts only up to the
   * next write, because the pairs around a write must be merged with it.
   */
  requestFor(request: PageRequest, pageSize: number): PageRequest {
    // Each write may delete one of the snapshot's pairs.
    const limit = Math.min(request.limit + this.#size, pageSize);
    const written = request.counting && this.entries(request).next().value?.[0];
    if (written === undefined) return { ...request, limit };
    if (written > request.start && !request.reverse) return { ...request, end: written };
    return { ...request, limit: Math.min(limit, Math.max(PAGE, this.#size)), counting: undefined };
  }

  /**
   * Applies the buffered writes to the page of the snapshot that was `asked` for. The result ends
   * early once it has `maxPairs`, or has grown by a page, so that a short scan does not pay for all
   * writes.
   */
  over(page: Page, request: PageRequest, maxPairs: number, asked: PageRequest = request): Page {
    if (this.#size === 0) return page;
    if (asked.counting !== undefined)
      return asked.end === request.end ? page : { ...page, next: page.next ?? asked.end };
    const { reverse, keysOnly } = request;
    const limit = Math.min(maxPairs, page.pairs.length + Math.max(PAGE, request.limit));
    const pairs: Pair[] = [];
    let at = 0;
    for (const [key, write] of this.#inScanOrder(coveredBy(request, page.next))) {
      const isEarlier = (pair: Pair): boolean => (reverse ? pair.key > key : pair.key < key);
      while (at < page.pairs.length && isEarlier(page.pairs[at]!)) pairs.push(page.pairs[at++]!);
      if (pairs.length >= limit) return { pairs, next: reverse ? keyAfter(key) : key };
      if (write.type === "lock") continue;
      if (page.pairs[at]?.key === key) at += 1;
      if (!("value" in write)) continue;
      const value = keysOnly ? EMPTY : write.value.slice();
      pairs.push({ key, value, expiresAtMs: write.expiresAtMs });
    }
    return { pairs: pairs.concat(page.pairs.slice(at)), next: page.next };
  }

  *#inScanOrder({ start, end, reverse }: PageRequest): Generator<readonly [Key, Write], void> {
    if (!reverse) {
      yield* this.entries({ start, end });
      return;
    }
    const cursor = tree.seekBefore(this.#current(), end);
    for (; cursor.valid && cursor.key >= start; cursor.previous()) yield [cursor.key, cursor.value];
  }

  #current(): Tree<Write> {
    if (this.#unsorted === undefined) return this.#sorted;
    const edit = tree.edit(this.#sorted);
    for (const key of this.#unsortedKeys()) edit.set(key, this.#unsorted.get(key)!);
    this.#unsorted = undefined;
    return (this.#sorted = edit.done());
  }

  /** In ascending order. */
  #unsortedKeys(): Key[] {
    return this.#unsorted === undefined ? [] : [...this.#unsorted.keys()].sort();
  }
}

const EMPTY = new Uint8Array(0);

/**
 * Combines `write` with the earlier write `before`. After an insert, the check that the key did not
 * exist remains. After a delete, an insert needs no check.
 */
function after(before: Write, write: Write): Write {
  const isNew = before.type === "insert" || before.type === "absent";
  if (isNew && write.type === "put") return { ...write, type: "insert" };
  if (isNew && write.type === "delete") return { type: "absent" };
  const isFree = before.type === "delete" && write.type === "insert";
  return isFree ? { ...write, type: "put" } : write;
}

/**
 * The key's value after `write`, which must not be a lock. It is a copy, because callers may change
 * it.
 */
export const valueOf = (write: Write): Uint8Array | undefined =>
  write.type === "put" || write.type === "insert" ? write.value.slice() : undefined;

/** When the value of `write` expires; 0 for never. */
export const expiryOf = (write: Write | undefined): number =>
  write?.type === "put" || write?.type === "insert" ? write.expiresAtMs : 0;

/** The range that a page of a scan has looked at. */
export function coveredBy(request: PageRequest, next: Key | undefined): PageRequest {
  if (next === undefined) return request;
  return request.reverse ? { ...request, start: next } : { ...request, end: next };
}
