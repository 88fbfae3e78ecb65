/** What the slices of all data files have in common: how they read, and how the file grows. */
import { EMPTY_KEY, type Key, keyFromBytes, prefixEnd } from "../../base/bytes.ts";
import type { KeyRange } from "../../base/range.ts";
import { DataFile, type DataFileRequest } from "../../protocol/gen/kvrpcpb.ts";
import { lengthOf } from "../../storage/backup-file/format.ts";
import type { DataFileWriter } from "../../storage/backup-file/writer.ts";
import type { TableReader } from "../../storage/lsm/memtable/stack.ts";
import type { ReadView } from "../../storage/table/cache.ts";

/** After a slice whose entries do not shrink. */
const STORED_SLICES = 15;
const MAX_BYTES = 16 << 20;

/** The fields of a read's position that a data file uses. */
export interface Growth {
  /** The size of the entries so far. */
  readonly count: number;
  /** The number of slices that do not try to compress theirs. */
  readonly seen: number;
}

export const passingThrough = (tables: ReadView): TableReader => ({
  get: (table, key) => tables.get(table, key),
  ceiling: (table, key) => tables.ceiling(table, key),
  mayContain: (table, key) => tables.mayContain(table, key),
  cursor: (table) => tables.passCursor(table),
});

export const roomIn = ({ maxBytes }: DataFileRequest, { count }: Growth): number =>
  Math.min(Math.max(maxBytes, 1), MAX_BYTES) - count;

/** What the keys of the scan have before those of the file. */
export const prefixOf = (start: Key, { first }: DataFileRequest): Key =>
  start.slice(0, start.length - first.length) as Key;

export function rangeProblem({ start, end }: KeyRange, file: DataFileRequest): string | undefined {
  const prefix = prefixOf(start, file);
  const limit = keyFromBytes(file.limit);
  const hasEnd = end === (limit === EMPTY_KEY ? prefixEnd(prefix) : prefix + limit);
  const isSame = hasEnd && start === prefix + keyFromBytes(file.first);
  return isSame ? undefined : "the range of a data file must be that of its scan";
}

/** Appends a slice's entries, which take `bytes` of memory. */
export function withEntries(
  made: DataFile,
  growth: Growth,
  writer: DataFileWriter,
  limit: Uint8Array,
): { readonly file: DataFile; readonly growth: Growth; readonly bytes: number } {
  const { buffers, counts } = writer.finishBuffers();
  const bytes = lengthOf(buffers);
  const seen = growth.seen > 0 ? growth.seen - 1 : bytes > writer.bytes ? STORED_SLICES : 0;
  const file = DataFile.make({
    buffers: [...made.buffers, ...buffers],
    limit,
    puts: made.puts + counts.puts,
    deletes: made.deletes + counts.deletes,
    expiring: made.expiring + counts.expiring,
    dataBytes: made.dataBytes + (counts.dataBytes ?? 0),
  });
  return { file, growth: { seen, count: growth.count + writer.bytes }, bytes };
}
