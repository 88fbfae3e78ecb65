/** The keys of one record's entries in one index. */
import type { Key } from "../../../engine/base/bytes.ts";

/** The part of a `Set` that its users need. */
export interface Entries extends Iterable<Key> {
  readonly size: number;
  has(entry: Key): boolean;
}

export const NO_ENTRIES: Entries = new Set();

/**
 * Most records have one entry in an index. V8 copies a string that enters a `Set` into its table of
 * internalised strings, which costs more than computing the entry.
 */
export class OneEntry implements Entries {
  readonly size = 1;
  readonly #entry: Key;

  constructor(entry: Key) {
    this.#entry = entry;
  }

  has(entry: Key): boolean {
    return entry === this.#entry;
  }

  [Symbol.iterator](): Iterator<Key> {
    return [this.#entry].values();
  }
}
