/**
 * Finds the data blocks of a table whose index, partition or footer is damaged. Blocks are
 * contiguous, the content of each gives its size, and its checksum confirms that size. The search
 * ends at a damaged block, which then stands for all later keys.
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
import { lz4End } from "./lz4.ts";
import { OpenTable, readPartition, readSections, readSectionsOf } from "./open-table.ts";
import type { Checked, TableReader, TableSections } from "./open-table.ts";
import { SEAL_BYTES, unseal } from "./seal.ts";
import type { TableMeta } from "./types.ts";

const FIRST_READ_BYTES = 16 << 10;

/** Each fails as its original in `open-table.ts` does if not even the first block is intact. */
export interface RebuiltIndexes {
  readonly sections: (disk: DiskReader, meta: TableMeta) => Checked<Sections>;
  readonly partition: typeof readPartition;
}

/** The result keeps each index that it has rebuilt. */
export function rebuiltIndexes(): RebuiltIndexes {
  const found = new Map<string, Sections | undefined>();
  const scan = (disk: TableReader, span: Span): Sections | undefined => {
    const key = [span.meta.number, span.seed, span.from, span.to].join();
    if (!found.has(key)) found.set(key, scanBlocks(disk, span));
    return found.get(key);
  };
  return {
    sections(disk, meta) {
      const read = readSectionsOf(disk, meta);
      if (read.ok) return read;
      // A longer file, or intact sections that do not match the manifest, show another table.
      const size = disk.size(tableFile(meta.number)) ?? 0;
      if (size > meta.size || readSections(disk, meta.number, size).ok) return read;
      // Below feature level 9, only the footer has the first number of a received table.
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

/** Data blocks that begin at the offset `from` and end by `to`, with keys from `start` on. */
interface Span {
  readonly meta: TableMeta;
  readonly seed: number;
  readonly start: Key;
  readonly from: number;
  readonly to: number;
}

function scanBlocks(disk: TableReader, span: Span): Sections | undefined {
  const { meta, seed, from, to } = span;
  const builder = new IndexBuilder();
  let { start } = span;
  let offset = from;
  for (let count = 0; offset < to && count < meta.entries;) {
    const entries = blockAt(disk, span, offset);
    if (entries === undefined && offset === from) return undefined;
    // Another directory may have had a table of the same number.
    if (offset === 0 && meta.rangeTombstones.length === 0 && keyOf(entries!) !== meta.smallest)
      return undefined;
    // No block has one byte, so every read of it reports damage.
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

const keyOf = ({ keys, keyStart, keyEnd }: BlockEntries): Key =>
  keyFromRange(keys, keyStart, keyEnd);

function blockAt(disk: TableReader, span: Span, offset: number): BlockEntries | undefined {
  const [head, entries] = [new EntryHead(), new BlockEntries()];
  for (let length = FIRST_READ_BYTES; ; length *= 4) {
    const bytes = readPrefix(disk, span.meta, offset, Math.min(length, span.to - offset));
    if (bytes.length < RESTARTS_AT + SEAL_BYTES) return undefined;
    for (const size of [storedSize(bytes, head), lz4End(bytes, 4, readU32(bytes, 0))]) {
      if (size === undefined || size + SEAL_BYTES > bytes.length) continue;
      const sealed = bytes.subarray(0, size + SEAL_BYTES);
      const section = unseal(sealed, span.seed, offset, disk.xxh32);
      const block = section.ok ? decodeBlock(span.meta.number, 0, section, head) : undefined;
      if (block !== undefined && entries.read(block, sealed)) return entries;
    }
    if (bytes.length < length) return undefined;
  }
}

/** Where the values of the last group end, if `bytes` begins with an uncompressed block. */
function storedSize(bytes: Uint8Array, head: EntryHead): number | undefined {
  const last = RESTARTS_AT + RESTART_BYTES * (readU32(bytes, 0) - 1);
  if (last < RESTARTS_AT || last + RESTART_BYTES > bytes.length) return undefined;
  const headsEnd = readU32(bytes, RESTARTS_AT + 4);
  if (headsEnd > bytes.length) return undefined;
  let end = readU32(bytes, last + 4);
  for (let at = readU32(bytes, last); at < headsEnd; at = head.keyEnd) {
    if (!head.read(bytes, at, headsEnd)) return undefined;
    end += head.valueSize;
  }
  return end;
}

/** As many of these bytes as precede the first unreadable one. */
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
