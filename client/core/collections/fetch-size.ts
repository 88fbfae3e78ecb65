/**
 * Decides how many records one read by key asks for. Neither an entry nor TiKV's protocol tells a
 * record's size in advance, so a call begins with few records, and grows while they are small.
 */
import type { Key } from "../../../engine/base/bytes.ts";
import type { Pair } from "../bytes.ts";
import type { Cluster } from "../routing/cluster.ts";
import { TARGET_BYTES } from "../routing/reply-size.ts";
import { note, stateOf } from "./connection-state.ts";
import type { Layout } from "./layout.ts";

/** The first read of a connection. Records of 1 MiB then fill `TARGET_BYTES`. */
const FIRST_OF_CONNECTION = 4;
/** The first read of a later call, whose records may be larger than those seen so far. */
const FIRST_OF_CALL = 32;
const GROWTH = 8;
const MAX_RECORDS = 2048;

export class FetchSize {
  /** The number of records for the next read. */
  records: number;
  readonly #sizes: Map<Key, number>;
  readonly #collection: Key;

  /** A call that returns all its records at once gives their number as `first`. */
  constructor(cluster: Cluster, layout: Layout, first: number = FIRST_OF_CALL) {
    this.#sizes = stateOf(cluster).recordBytes;
    this.#collection = layout.records.start;
    const bytes = this.#sizes.get(this.#collection);
    this.records = bytes === undefined ? FIRST_OF_CONNECTION : Math.min(first, fitting(bytes));
  }

  observe(records: Iterable<Pair | undefined>): void {
    // One large record is forgotten gradually, because others like it may follow.
    let bytes = (this.#sizes.get(this.#collection) ?? 0) >>> 1;
    for (const record of records) bytes = Math.max(bytes, record?.value.length ?? 0);
    note(this.#sizes, this.#collection, bytes);
    this.records = Math.min(GROWTH * this.records, fitting(bytes));
  }
}

const fitting = (recordBytes: number): number =>
  Math.max(1, Math.min(MAX_RECORDS, Math.round(TARGET_BYTES / recordBytes)));
