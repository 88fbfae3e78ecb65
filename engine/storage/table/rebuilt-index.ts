/**
 * Rebuilds the index of a table whose index, index partition or footer is damaged, so that a rescue
 * of data (`lsm/reading/skipping.ts`) can still read the intact data blocks.
 *
 * Only the index records where a block ends. But the data blocks are contiguous, so a scan can find
 * them one after another:
 *
 * 1. It computes the size of the next block from the block's own bytes. The codec is stored behind
 *    the block, so the scan computes one size for each codec.
 * 2. It accepts the size at which the block's checksum matches.
 * 3. If none matches, the block is damaged, and the start of the next block is unknown. The scan
 *    ends. Its index maps all later keys to the damaged block, so that a read of such a key reports
 *    damage instead of finding nothing.
 */
import { readSafeU64, readU32 } from "../../base/big-endian.ts";
import { EMPTY_BYTES, type Key, keyAfter, keyFromRange } from "../../base/bytes.ts";
import type { DiskReader } from "../disk.ts";
import { BlockEntries } from "./block-entries.ts";
import { decodeBlock } from "./block-reader.ts";
import { RESTART_BYTES, RESTARTS_AT } from "./block.ts";
import { EntryHead } from "./entry-head.ts";
import { tableFile } from "./file.ts";
import { FOOTER_BYTES, tableSeed } from "./footer.ts";
import { decodeIndex, IndexBuilder } from "./index-block.ts";
import { OpenTable, readPartition, readSections, readSectionsOf } from "./open-table.ts";
import type { Checked, TableReader, TableSections } from "./open-table.ts";
import { compressedEnds, SEAL_BYTES, unseal } from "./seal.ts";
import type { TableMeta } from "./types.ts";

/** The size of the first read of a block. `blockAt` reads more if the block is larger. */
const FIRST_READ_BYTES = 16 << 10;

/**
 * Replacements for `readSectionsOf` and `readPartition` of `open-table.ts`. If one of those fails,
 * its replacement scans the data blocks. If even the first block is damaged, the replacement
 * returns the original failure.
 */
export interface RebuiltIndexes {
  readonly sections: (disk: DiskReader, meta: TableMeta) => Checked<Sections>;
  readonly partition: typeof readPartition;
}

/** Creates the replacements. They cache the result of each scan, so no span is scanned twice. */
export function rebuiltIndexes(): RebuiltIndexes {
  const found = new Map<string, Sections | undefined>();
  const scan = (disk: TableReader, span: Span): Sections | undefined => {
    const key = [span.meta.number, span.seed, span.from, span.to].join();
    return found.getOrInsertComputed(key, () => scanBlocks(disk, span));
  };
  return {
    sections(disk, meta) {
      const read = readSectionsOf(disk, meta);
      if (read.ok) return read;
      // If the file is longer than the manifest says, or its sections are intact but do not match
      // the manifest, it holds another table. Its blocks must not be taken for this table's.
      const size = disk.size(tableFile(meta.number)) ?? 0;
      if (size > meta.size || readSections(disk, meta.number, size).ok) return read;
      // Checksums are seeded with the number under which a table was written, and a table from
      // another store was written under another number. From feature level 9, the manifest has that
      // number as `writtenAs`. Below that level, only the first eight bytes of the footer have it.
      const footer = readPrefix(disk, meta, meta.size - FOOTER_BYTES, 8);
      const written = footer.length === 8 ? readSafeU64(footer, 0) : undefined;
      const under = (number: number): Sections | undefined =>
        scan(disk, { meta, seed: tableSeed(number), start: meta.smallest, from: 0, to: meta.size });
      const value =
        under(meta.writtenAs ?? meta.number) ?? under(meta.writtenAs ?? written ?? meta.number);
      return value === undefined ? read : { ok: true, value };
    },
    partition(disk, table, ordinal, room) {
      const read = readPartition(disk, table, ordinal, room);
      if (read.ok) return read;
      const { meta, seed, index } = table;
      const [from, to] = [index.offsets[ordinal]!, index.offsets[ordinal + 1]!];
      const sections = scan(disk, { meta, seed, start: index.start(ordinal)!, from, to });
      return sections ? { ok: true, value: new OpenTable(meta, sections, table, ordinal) } : read;
    },
  };
}

type Sections = Omit<TableSections, "properties">;

/**
 * The part of a table to scan. Its data blocks begin at the file offset `from`, end at or before
 * `to`, and hold keys from `start` on. `seed` is the seed of their checksums.
 */
interface Span {
  readonly meta: TableMeta;
  readonly seed: number;
  readonly start: Key;
  readonly from: number;
  readonly to: number;
}

/** Indexes the blocks of a span. Returns undefined if the first is damaged or of another table. */
function scanBlocks(disk: TableReader, span: Span): Sections | undefined {
  const { meta, seed, from, to } = span;
  const builder = new IndexBuilder();
  let { start } = span;
  let offset = from;
  for (let count = 0; offset < to && count < meta.entries;) {
    const entries = blockAt(disk, span, offset);
    if (entries === undefined && offset === from) return undefined;
    // A table of the same number from another directory passes the checksums, so the first key is
    // compared with the manifest. That is possible only for a table without range tombstones,
    // because `smallest` may be the start of one.
    if (offset === 0 && meta.rangeTombstones.length === 0 && keyOf(entries!) !== meta.smallest)
      return undefined;
    // A damaged block gets the size 1, which no valid block has, so every read of it fails.
    const size = entries?.sealed.length ?? 1;
    builder.add(entries === undefined || offset === from ? start : keyOf(entries), size);
    offset += size;
    if (entries === undefined) break;
    count += entries.count;
    entries.moveTo(entries.count - 1);
    start = keyAfter(keyOf(entries));
  }
  const index = decodeIndex(builder.finish(), builder.size, offset, from);
  const { xxh32 } = disk;
  return index && { seed, xxh32, index, filter: undefined, filterSize: 0, directory: undefined };
}

/** The key of the block's current entry. */
const keyOf = ({ keys, keyStart, keyEnd }: BlockEntries): Key =>
  keyFromRange(keys, keyStart, keyEnd);

/**
 * Reads the block at `offset` without knowing its size. Returns undefined if the block is damaged.
 * Each attempt reads four times as many bytes as the last, until the span or its readable bytes
 * end.
 */
function blockAt(disk: TableReader, span: Span, offset: number): BlockEntries | undefined {
  const [head, entries] = [new EntryHead(), new BlockEntries()];
  for (let length = FIRST_READ_BYTES; ; length *= 4) {
    const bytes = readPrefix(disk, span.meta, offset, Math.min(length, span.to - offset));
    if (bytes.length < RESTARTS_AT + SEAL_BYTES) return undefined;
    for (const size of [storedSize(bytes, head), ...compressedEnds(bytes)]) {
      if (size === undefined || size + SEAL_BYTES > bytes.length) continue;
      const sealed = bytes.subarray(0, size + SEAL_BYTES);
      const section = unseal(sealed, span.seed, offset, disk.xxh32);
      const block = section.ok ? decodeBlock(span.meta.number, 0, section, head) : undefined;
      if (block !== undefined && entries.read(block, sealed)) return entries;
    }
    if (bytes.length < length) return undefined;
  }
}

/**
 * The size of the uncompressed block with which `bytes` begins, or undefined if no such block fits.
 * Values come last in a block (`block.ts`), so the size is the offset of the last restart point's
 * first value, plus the sizes of the values from there on.
 */
function storedSize(bytes: Uint8Array, head: EntryHead): number | undefined {
  const last = RESTARTS_AT + RESTART_BYTES * (readU32(bytes, 0) - 1);
  if (last < RESTARTS_AT || last + RESTART_BYTES > bytes.length) return undefined;
  // The heads of the entries end where the first value begins.
  const headsEnd = readU32(bytes, RESTARTS_AT + 4);
  if (headsEnd > bytes.length) return undefined;
  let end = readU32(bytes, last + 4);
  for (let at = readU32(bytes, last); at < headsEnd; at = head.keyEnd) {
    if (!head.read(bytes, at, headsEnd)) return undefined;
    end += head.valueSize;
  }
  return end;
}

/**
 * Reads `length` bytes at `offset`, or as many of them as precede the first unreadable byte. A read
 * fails as a whole, so the longest readable prefix is found by binary search.
 */
function readPrefix(
  disk: TableReader,
  { number }: TableMeta,
  offset: number,
  length: number,
): Uint8Array {
  let bytes = EMPTY_BYTES;
  let [readable, unreadable] = [0, length + 1];
  for (let size = length; size > readable; size = Math.floor((readable + unreadable) / 2)) {
    const read = disk.read(tableFile(number), offset, size);
    if (read.ok) [readable, bytes] = [size, read.bytes];
    else unreadable = size;
  }
  return bytes;
}
