/**
 * A scan of an index fetches entries and records ahead of the program's loop. A serializable
 * transaction depends only on those that the loop has received. Otherwise a loop that takes the
 * first job of a queue would conflict with each new job, and could never commit.
 */
import { type Key, keyAfter } from "../../../engine/base/bytes.ts";
import type { KeyRange } from "../../../engine/base/range.ts";
import type { Pair } from "../bytes.ts";
import type { ReadNotes } from "../ports.ts";
import type { View } from "./view.ts";

/** Undefined unless a serializable commit validates the reads of the view. */
export function receivedRowsOf(
  view: View,
  range: KeyRange,
  reverse: boolean,
): ReceivedRows | undefined {
  return view.reads && new ReceivedRows(view, view.reads, range, reverse);
}

export class ReceivedRows {
  readonly #view: View;
  readonly #reads: ReadNotes;
  readonly #range: KeyRange;
  readonly #reverse: boolean;

  constructor(view: View, reads: ReadNotes, range: KeyRange, reverse: boolean) {
    this.#view = view;
    this.#reads = reads;
    this.#range = range;
    this.#reverse = reverse;
  }

  /** Yields the `rows` of `entries`. An entry that has given no row counts as read too. */
  *rows<Row extends { readonly entry: Key }>(
    entries: readonly Pair[],
    rows: readonly Row[],
  ): Generator<Row, void, undefined> {
    let next = 0;
    for (const entry of entries) {
      this.#add(entry);
      if (rows[next]?.entry === entry.key) yield rows[next++]!;
    }
  }

  /** The program may catch the error of `reading`, which any of the entries may have caused. */
  unlessFailed<T>(entries: readonly Pair[], reading: Promise<T>): Promise<T> {
    return reading.catch((error: unknown) => {
      for (const entry of entries) this.#add(entry);
      throw error;
    });
  }

  addWholeRange(): void {
    if (this.#range.start < this.#range.end) this.#reads.addRange(this.#range);
  }

  #add(entry: Pair): void {
    const { start, end } = this.#range;
    const { index, own } = this.#view;
    this.#reads.addRange(
      this.#reverse ? { start: entry.key, end } : { start, end: keyAfter(entry.key) },
    );
    const record = index.recordOf(entry);
    if (own?.writes.overrides(record) !== true) this.#reads.addKey(record);
  }
}
