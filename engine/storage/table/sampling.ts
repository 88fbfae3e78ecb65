/**
 * Samples a table's entries with a probability proportional to their size, so that the share of
 * obsolete samples estimates the share of obsolete bytes, however uneven the values are.
 */
import type { Key } from "../../base/bytes.ts";
import type { ReadView } from "./cache.ts";
import { ReadAhead } from "./stream.ts";
import { type Entry, type TableMeta, TOMBSTONE } from "./types.ts";

export interface Sample {
  readonly key: Key;
  readonly isTombstone: boolean;
  /** The entry's approximate share of the file. */
  readonly bytes: number;
  /** Result of `expiryOf` for the entry. */
  readonly expiresAt: number;
}

/** Tombstones are small, so it takes more samples to find many of them among values. */
export const sampleCount = ({ entries, tombstones }: TableMeta): number =>
  Math.min(entries, tombstones > 0 ? 64 : 16);

/** A sample needs its block, and the first key of the next one. */
export const sampleReadAhead = (): ReadAhead => new ReadAhead(12 << 10);

/** The share of the table's data before the block of `key`; undefined on corruption. */
export function shareBefore(tables: ReadView, table: TableMeta, key: Key): number | undefined {
  const whole = tables.table(table);
  if (whole === undefined) return undefined;
  const index = tables.partition(whole, whole.partitionOf(key))?.index;
  return index && index.offsets[Math.max(0, index.find(key))]! / whole.index.offsets.at(-1)!;
}

/** Reads sample `i` of `sampleCount`, bypassing the block cache; undefined on corruption. */
export function readSample(
  tables: ReadView,
  ahead: ReadAhead,
  table: TableMeta,
  i: number,
  expiryOf: (entry: Entry, key: Key) => number,
): Sample | undefined {
  const share = (i + jitter(table.number, i)) / sampleCount(table);
  return sampleAt(tables, ahead, table, share, expiryOf);
}

/** Reads the entry that follows this share of the table's data. The share is below 1. */
export function sampleAt(
  tables: ReadView,
  ahead: ReadAhead,
  table: TableMeta,
  share: number,
  expiryOf: (entry: Entry, key: Key) => number = () => 0,
): Sample | undefined {
  const whole = tables.table(table);
  if (whole === undefined) return undefined;
  const all = whole.index.offsets;
  const position = share * all.at(-1)!;
  const partition = whole.directory === undefined ? 0 : all.findIndex((at) => at > position) - 1;
  const index = tables.partition(whole, partition)?.index;
  if (index === undefined) return undefined;
  const { offsets } = index;
  const block = offsets.findIndex((offset) => offset > position) - 1;
  const blockBytes = offsets[block + 1]! - offsets[block]!;
  const end = index.start(block + 1) ?? (whole.directory && whole.index.start(partition + 1));

  const entries: Sample[] = [];
  let total = 0;
  const cursor = tables.stream(table, ahead);
  for (cursor.seek(index.start(block)!); cursor.valid; cursor.next()) {
    const { key, entry } = cursor;
    if (end !== undefined && key >= end) break;
    const isTombstone = entry === TOMBSTONE;
    const bytes = 1 + key.length + (isTombstone ? 0 : entry.length);
    entries.push({ key, isTombstone, bytes, expiresAt: expiryOf(entry, key) });
    total += bytes;
    // A large value ends its block: another step would read the next block.
    if (bytes > LARGE_BYTES && total > 0.99 * blockBytes) break;
  }
  let remaining = ((position - offsets[block]!) / blockBytes) * total;
  const sample = entries.find(({ bytes }) => (remaining -= bytes) <= 0);
  return sample && { ...sample, bytes: (sample.bytes * blockBytes) / total };
}

const LARGE_BYTES = 32 << 10;

/** A hash in [0, 1). Evenly spaced samples could all miss a regular pattern of deletes. */
function jitter(table: number, i: number): number {
  let hash = Math.imul(table, 0x9e3779b1) + i;
  hash = Math.imul(hash ^ (hash >>> 16), 0x85ebca6b);
  hash = Math.imul(hash ^ (hash >>> 13), 0xc2b2ae35);
  return ((hash ^ (hash >>> 16)) >>> 0) / 0x1_0000_0000;
}
