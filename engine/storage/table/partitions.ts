/**
 * The index and filter of a large table are cut into partitions, each for consecutive data blocks.
 * A read then needs one partition, and not both whole, which a large store cannot keep in memory.
 * The table's own index has an entry for each partition, with the size of its data blocks.
 *
 * ```
 * partition, sealed                       directory, sealed, in place of the filter
 *  4  size of the filter; 0 without one    4  for each partition its size, sealed
 *     filter (`filter.ts`)
 *     index (`index-block.ts`)
 * ```
 */
import { readU32, writeU32 } from "../../base/big-endian.ts";
import { concatBytes } from "../../base/bytes.ts";
import { isFilter } from "./filter.ts";
import { decodeIndex, type TableIndex } from "./index-block.ts";

export interface Partition {
  readonly index: TableIndex;
  /**
   * The partition's filter is the first `filterSize` bytes of this array; undefined without a
   * filter.
   */
  readonly filter: Uint8Array | undefined;
  readonly filterSize: number;
}

export function encodePartition(filter: Uint8Array, index: Uint8Array): Uint8Array {
  const header = new Uint8Array(4);
  writeU32(filter.length, header, 0);
  return concatBytes([header, filter, index]);
}

/**
 * Partition `ordinal` of the table whose index is `top`; undefined if it does not fit there.
 * Borrows `bytes`.
 */
export function decodePartition(
  bytes: Uint8Array,
  top: TableIndex,
  ordinal: number,
): Partition | undefined {
  const filterSize = bytes.length < 4 ? Infinity : readU32(bytes, 0);
  if (4 + filterSize > bytes.length) return undefined;
  const filter = filterSize === 0 ? undefined : bytes.slice(4, 4 + filterSize);
  if (filter !== undefined && !isFilter(filter, filterSize)) return undefined;
  const rest = bytes.subarray(4 + filterSize);
  const index = decodeIndex(rest, rest.length, top.offsets[ordinal + 1]!, top.offsets[ordinal]);
  if (index === undefined || index.start(0) !== top.start(ordinal)) return undefined;
  const next = top.start(ordinal + 1);
  if (next !== undefined && index.start(index.count - 1)! >= next) return undefined;
  return { index, filter, filterSize };
}

export function encodeDirectory(sizes: readonly number[]): Uint8Array {
  const bytes = new Uint8Array(4 * sizes.length);
  for (const [i, size] of sizes.entries()) writeU32(size, bytes, 4 * i);
  return bytes;
}

/** The offsets of `count` partitions that fill [start, end), and `end`; else undefined. */
export function decodeDirectory(
  bytes: Uint8Array,
  count: number,
  start: number,
  end: number,
): Uint32Array | undefined {
  if (count === 0 || bytes.length !== 4 * count) return undefined;
  const offsets = new Uint32Array(count + 1);
  let at = (offsets[0] = start);
  for (let i = 0; i < count; i++) offsets[i + 1] = at += readU32(bytes, 4 * i);
  return at === end ? offsets : undefined;
}
