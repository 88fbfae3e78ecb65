/**
 * The block trailer. Every block of a table (data, filter, index, properties) is *sealed*: it is
 * optionally compressed, and followed by its codec and checksum.
 *
 * ```
 * stored                                        compressed
 *  n  the block                                  4  size of the block
 *  1  codec: 0                                   n  the block in LZ4's block format
 *  4  XXH32 of all before                        1  codec: 1
 *                                                4  XXH32 of all before
 * ```
 *
 * The checksum's seed is the table's seed (`footer.ts`) XOR the block's file offset, so a block
 * that was written for another table or offset fails the check. Integers are big-endian.
 */
import { readU32, writeU32 } from "../../base/big-endian.ts";
import { type Xxh32, xxh32 } from "../../base/xxhash.ts";
import { type Lz4Compressor, lz4Bound, lz4Decompress, lz4MostFrom } from "./lz4.ts";

/** Size of the trailer. */
export const SEAL_BYTES = 5;

const STORED = 0;
const COMPRESSED = 1;

export type Unsealed =
  /** The block is `bytes[0, size)`. */
  | { readonly ok: true; readonly bytes: Uint8Array; readonly size: number }
  | { readonly ok: false; readonly detail: string };

/** The most bytes that a block of `size` bytes takes while it is sealed. */
export const sealBound = (size: number): number => 4 + lz4Bound(size) + SEAL_BYTES;

/**
 * Compresses `block` (borrowed) to `target` at `start`, which has `sealBound` bytes of room.
 * Returns the compressed size, or undefined unless that saves more than a quarter.
 */
export function compressBlock(
  compressor: Lz4Compressor,
  block: Uint8Array,
  target: Uint8Array,
  start: number,
): number | undefined {
  const size =
    4 + compressor.compress(block, target.subarray(writeU32(block.length, target, start)));
  return size < block.length - block.length / 4 ? size : undefined;
}

/** Writes the trailer behind `bytes[start, end)`, a block for file offset `offset`. */
// oxlint-disable-next-line max-params -- takes its range and seed as `isSealed` does
export function seal(
  bytes: Uint8Array,
  start: number,
  end: number,
  isCompressed: boolean,
  seed: number,
  offset: number,
  checksum: Xxh32 = xxh32,
): void {
  bytes[end] = isCompressed ? COMPRESSED : STORED;
  writeU32(checksum(bytes, start, end + 1, blockSeed(seed, offset)), bytes, end + 1);
}

/** Whether `bytes[start, end)`, read from `offset`, match their checksum. */
export const isSealed = (
  bytes: Uint8Array,
  start: number,
  end: number,
  seed: number,
  offset: number,
  checksum: Xxh32 = xxh32,
): boolean =>
  end - start >= SEAL_BYTES &&
  checksum(bytes, start, end - 4, blockSeed(seed, offset)) === readU32(bytes, end - 4);

/** Whether a sealed block is compressed. */
export const isCompressedBlock = (sealed: Uint8Array): boolean =>
  sealed[sealed.length - SEAL_BYTES] === COMPRESSED;

/** Supplies the buffer for a decompressed block. It may be larger than `size`. */
export interface Buffers {
  take(size: number): Uint8Array;
}

/** Checks and opens the sealed block `bytes[0, length)`, read from `offset`. Keeps `bytes`. */
export function unseal(
  bytes: Uint8Array,
  seed: number,
  offset: number,
  checksum: Xxh32 | undefined,
  length: number = bytes.length,
  buffers?: Buffers,
): Unsealed {
  const size = length - SEAL_BYTES;
  if (size < 0) return { ok: false, detail: `${length} bytes are too short for a block` };
  if (!isSealed(bytes, 0, length, seed, offset, checksum)) {
    return { ok: false, detail: "the block does not match its checksum" };
  }
  const codec = bytes[size]!;
  if (codec === STORED) return { ok: true, bytes, size };
  if (codec !== COMPRESSED) return { ok: false, detail: `codec ${codec} of blocks is unknown` };
  const rawSize = size < 4 ? Infinity : readU32(bytes, 0);
  // Reject an impossible size before allocating it.
  if (rawSize > lz4MostFrom(size))
    return { ok: false, detail: "a compressed block has an invalid size" };
  const raw = buffers?.take(rawSize) ?? new Uint8Array(rawSize);
  return lz4Decompress(bytes, 4, size, raw.subarray(0, rawSize))
    ? { ok: true, bytes: raw, size: rawSize }
    : { ok: false, detail: "the block cannot be decompressed" };
}

const blockSeed = (seed: number, offset: number): number => (seed ^ offset) >>> 0;
