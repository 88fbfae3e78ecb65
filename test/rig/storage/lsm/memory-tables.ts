/** Tables backed by arrays, for testing their readers. Their cursors assert the cursor contract. */
import { EMPTY_KEY } from "../../../../engine/base/bytes.ts";
import type { Key } from "../../../../engine/base/bytes.ts";
import type { KeyRange } from "../../../../engine/base/range.ts";
import type { TableReader } from "../../../../engine/storage/lsm/memtable/stack.ts";
import type { Entry, EntryCursor, TableMeta } from "../../../../engine/storage/table/types.ts";
import type { ColumnFamily } from "../../../../engine/storage/types.ts";
import { filterKey } from "../../../../engine/storage/table/filter-key.ts";

export type Pair = readonly [Key, Entry];

export class MemoryTables implements TableReader {
  private readonly pairs = new Map<number, readonly Pair[]>();
  /** Tables a cursor has been made for, in order. */
  readonly opened: number[] = [];

  /**
   * A table with these entries and range tombstones, both ascending and at least one of them not
   * empty.
   */
  add(cf: ColumnFamily, pairs: readonly Pair[], rangeTombstones: readonly KeyRange[]): TableMeta {
    const number = this.pairs.size + 1;
    this.pairs.set(number, pairs);
    const lastKey = pairs.at(-1)?.[0];
    const lastTombstone = rangeTombstones.at(-1);
    const isExclusive =
      lastTombstone !== undefined &&
      (lastTombstone.end === EMPTY_KEY || lastKey === undefined || lastTombstone.end > lastKey);
    const starts = [pairs[0]?.[0], rangeTombstones[0]?.start].filter((key) => key !== undefined);
    return {
      number,
      cf,
      size: 1,
      entries: pairs.length,
      tombstones: pairs.filter(([, entry]) => entry === 0).length,
      rangeTombstones,
      smallest: starts.reduce((a, b) => (a < b ? a : b)),
      largest: isExclusive ? lastTombstone.end : (lastKey ?? EMPTY_KEY),
      largestExclusive: isExclusive,
      crc32: 0,
    };
  }

  get({ number }: TableMeta, key: Key): Entry | undefined {
    return this.pairsOf(number).find(([other]) => other === key)?.[1];
  }

  ceiling({ number }: TableMeta, key: Key): Pair | undefined {
    this.opened.push(number);
    return this.pairsOf(number).find(([other]) => other >= key);
  }

  cursor({ number }: TableMeta): EntryCursor {
    this.opened.push(number);
    return new ArrayCursor(this.pairsOf(number));
  }

  cachedCursor({ number }: TableMeta): EntryCursor {
    return new ArrayCursor(this.pairsOf(number));
  }

  mayContain({ number, cf }: TableMeta, wanted: Key): boolean {
    return this.pairsOf(number).some(([key]) => filterKey(cf, key) === wanted);
  }

  private pairsOf(number: number): readonly Pair[] {
    const pairs = this.pairs.get(number);
    if (pairs === undefined) throw new Error(`there is no table ${number}`);
    return pairs;
  }
}

class ArrayCursor implements EntryCursor {
  private readonly pairs: readonly Pair[];
  private at = -1;

  constructor(pairs: readonly Pair[]) {
    this.pairs = pairs;
  }

  get valid(): boolean {
    return this.at >= 0 && this.at < this.pairs.length;
  }

  get key(): Key {
    return this.here()[0];
  }

  get entry(): Entry {
    return this.here()[1];
  }

  seek(key: Key): void {
    const at = this.pairs.findIndex(([other]) => other >= key);
    this.at = at === -1 ? this.pairs.length : at;
  }

  seekBefore(key: Key): void {
    this.at =
      key === EMPTY_KEY
        ? this.pairs.length - 1
        : this.pairs.findLastIndex(([other]) => other < key);
  }

  next(): void {
    this.here();
    this.at += 1;
  }

  previous(): void {
    this.here();
    this.at -= 1;
  }

  private here(): Pair {
    const pair = this.pairs[this.at];
    if (pair === undefined) throw new Error("a cursor is used where it is not valid");
    return pair;
  }
}
