/**
 * Reads what is left of damaged tables. An unreadable block counts as empty, so an older entry may
 * show through it. The caller learns of each such block, and must judge its results.
 */
import { fail } from "../../../base/assert.ts";
import type { Key } from "../../../base/bytes.ts";
import type { DiskReader } from "../../disk.ts";
import { TableCache } from "../../table/cache.ts";
import { rebuiltIndexes } from "../../table/rebuilt-index.ts";
import type { Entry, EntryCursor, TableDamage, TableMeta } from "../../table/types.ts";
import type { KvView } from "../../view.ts";
import type { Stack } from "../types.ts";
import { endOf } from "../version.ts";
import { stackView } from "./view.ts";

const CACHE_BYTES = 16 << 20;

/** A view that skips unreadable blocks. The view's cursors move only forward. */
export function skippingView(
  stack: Stack,
  disk: DiskReader,
  onDamage: (damage: TableDamage) => void = () => undefined,
): KvView {
  const cache = new TableCache(disk, CACHE_BYTES);
  cache.rebuilt = rebuiltIndexes();
  const reported = <T>(result: T): T => {
    for (const damage of cache.takeDamage()) onDamage(damage);
    return result;
  };
  return stackView(stack, {
    get: (table, key) => reported(cache.get(table, key)),
    ceiling(table, key) {
      const cursor = new SkippingCursor(cache, table, onDamage);
      cursor.seek(key);
      return cursor.valid ? [cursor.key, cursor.entry] : undefined;
    },
    mayContain: (table, key) => reported(cache.mayContain(table, key)),
    cursor: (table) => new SkippingCursor(cache, table, onDamage),
  });
}

class SkippingCursor implements EntryCursor {
  readonly #cache: TableCache;
  readonly #table: TableMeta;
  readonly #onDamage: (damage: TableDamage) => void;
  #cursor: EntryCursor;

  constructor(cache: TableCache, table: TableMeta, onDamage: (damage: TableDamage) => void) {
    this.#cache = cache;
    this.#table = table;
    this.#onDamage = onDamage;
    this.#cursor = cache.cursor(table);
  }

  get valid(): boolean {
    return this.#cursor.valid;
  }

  get key(): Key {
    return this.#cursor.key;
  }

  get entry(): Entry {
    return this.#cursor.entry;
  }

  seek(key: Key): void {
    this.#cursor.seek(key);
    this.#skipDamage();
  }

  next(): void {
    this.#cursor.next();
    this.#skipDamage();
  }

  seekBefore(): void {
    fail("this cursor moves only forward");
  }

  previous(): void {
    this.seekBefore();
  }

  #skipDamage(): void {
    while (!this.#cursor.valid) {
      const [damage] = this.#cache.takeDamage();
      if (damage === undefined) return;
      this.#onDamage(damage);
      this.#cursor = this.#cache.cursor(this.#table);
      if (damage.end === endOf(this.#table)) return;
      this.#cursor.seek(damage.end);
    }
  }
}
