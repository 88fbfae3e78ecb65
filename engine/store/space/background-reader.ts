/** Table reads of one tick's background work, counted against a budget in bytes. */
import type { Key } from "../../base/bytes.ts";
import type { TableCache } from "../../storage/table/cache.ts";
import { ReadAhead } from "../../storage/table/stream.ts";
import { type Entry, type TableMeta, TOMBSTONE } from "../../storage/table/types.ts";

const BYTES_PER_TICK = 4 << 20;
const LOOKUP_COST = 1 << 10;

export class BackgroundReader {
  readonly ahead: ReadAhead = new ReadAhead();
  readonly #tables: TableCache;
  #remaining = BYTES_PER_TICK;

  constructor(tables: TableCache) {
    this.#tables = tables;
  }

  get hasBudget(): boolean {
    return this.#remaining > 0;
  }

  charge(bytes: number): void {
    this.#remaining -= bytes;
  }

  get(table: TableMeta, key: Key): Entry | undefined {
    const entry = this.#tables.get(table, key);
    this.charge(LOOKUP_COST + (entry === undefined || entry === TOMBSTONE ? 0 : entry.length));
    return entry;
  }

  /**
   * True if a read since the last call failed. It quarantines no replica: these reads also visit
   * data that newer tables have replaced.
   */
  metCorruption(): boolean {
    return this.#tables.takeDamage().length > 0;
  }
}
