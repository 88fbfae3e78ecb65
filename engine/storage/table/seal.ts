/**
 * The block trailer. Every block of a table (data, filter, index, properties) is *sealed*: it is
 * optionally compressed, and followed by its codec and checksum.
 *
 * ```
 * stored                   LZ4                           zstd
 *  n  the block             4  size of the block          4  size of the block
 *  1  codec: 0              n  LZ4's block format         4  n
 *  4  XXH32 of all before   1  codec: 1                   n  one frame of zstd
 *                           4  XXH32 of all before        1  codec: 2
 *                                                         4  XXH32 of all before
 * ```
 *
 * The checksum's seed is the table's seed (`footer.ts`) XOR the block's file offset, so a block
 * that was written for another table or offset fails the check. Integers are big-endian.
 */
import { ZSTD_MOST_BYTES, zstdCompress, zstdDecompress } from "zstd-sync";
import { readU32, writeU32 } from "../../base/big-endian.ts";
import { type Xxh32, xxh32 } from "../../base/xxhash.ts";
import { type Lz4Compressor, lz4Bound, lz4Decompress, lz4End, lz4MostFrom } from "./lz4.ts";
import type { Codec } from "./types.ts";

/** Size of the trailer. */
export const SEAL_BYTES = 5;

/** By their numbers in the trailer. */
const CODECS: readonly Codec[] = ["none", "lz4", "zstd"];
const [LZ4_AT, FRAME_AT] = [4, 8];
/** On blocks of 16 KiB, the default level is slower and no denser. */
const ZSTD_LEVEL = 1;

export type Unsealed =
  /** The block is `bytes[0, size)`. */
  | { readonly ok: true; readonly bytes: Uint8Array; readonly size: number }
  | { readonly ok: false; readonly detail: string };

/** The most bytes that a block of `size` bytes takes while it is sealed. */
export const sealBound = (size: number): number => LZ4_AT + lz4Bound(size) + SEAL_BYTES;

/**
 * Compresses `block` (borrowed) to `target`, which has `sealBound` bytes. Returns the compressed
 * size, or undefined unless that saves more than a quarter.
 */
export function compressByLz4(
  compressor: Lz4Compressor,
  block: Uint8Array,
  target: Uint8Array,
): number | undefined {
  writeU32(block.length, target, 0);
  const size = LZ4_AT + compressor.compress(block, target.subarray(LZ4_AT));
  return size < block.length - block.length / 4 ? size : undefined;
}

/** As `compressByLz4`, but an eighth is enough, so that Base64 is compressed too. */
export function compressByZstd(block: Uint8Array, target: Uint8Array): number | undefined {
  const room = target.subarray(FRAME_AT, block.length - (block.length >>> 3));
  const size = zstdCompress(block, room, ZSTD_LEVEL);
  if (size === undefined) return undefined;
  return writeU32(size, target, writeU32(block.length, target, 0)) + size;
}

/** For each codec, where the block that begins `bytes` would end if that codec had made it. */
export const compressedEnds = (bytes: Uint8Array): readonly (number | undefined)[] => [
  lz4End(bytes, LZ4_AT, readU32(bytes, 0)),
  FRAME_AT + readU32(bytes, 4),
];

/** Writes the trailer behind `bytes[start, end)`, a block for file offset `offset`. */
// oxlint-disable-next-line max-params -- takes its range and seed as `isSealed` does
export function seal(
  bytes: Uint8Array,
  start: number,
  end: number,
  codec: Codec,
  seed: number,
  offset: number,
  checksum: Xxh32 = xxh32,
): void {
  bytes[end] = CODECS.indexOf(codec);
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

/** The codec of the sealed block `bytes[0, length)`, which `unseal` has accepted. */
export const codecOf = (bytes: Uint8Array, length: number = bytes.length): Codec =>
  CODECS[bytes[length - SEAL_BYTES]!]!;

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
  const codec = CODECS[bytes[size]!];
  if (codec === "none") return { ok: true, bytes, size };
  if (codec === undefined)
    return { ok: false, detail: `codec ${bytes[size]} of blocks is unknown` };
  const isLz4 = codec === "lz4";
  // Reject an impossible size before allocating it.
  if (!(isLz4 ? hasLz4Size(bytes, size) : hasZstdSizes(bytes, size)))
    return { ok: false, detail: "a compressed block has an invalid size" };
  const rawSize = readU32(bytes, 0);
  const raw = buffers?.take(rawSize) ?? new Uint8Array(rawSize);
  const target = raw.subarray(0, rawSize);
  const isWhole = isLz4
    ? lz4Decompress(bytes, LZ4_AT, size, target)
    : zstdDecompress(bytes.subarray(FRAME_AT, size), target);
  return isWhole
    ? { ok: true, bytes: raw, size: rawSize }
    : { ok: false, detail: "the block cannot be decompressed" };
}

const hasLz4Size = (bytes: Uint8Array, size: number): boolean =>
  size >= LZ4_AT && readU32(bytes, 0) <= lz4MostFrom(size);

const hasZstdSizes = (bytes: Uint8Array, size: number): boolean =>
  size > FRAME_AT &&
  readU32(bytes, 4) === size - FRAME_AT &&
  Math.max(size, readU32(bytes, 0)) <= ZSTD_MOST_BYTES;

const blockSeed = (seed: number, offset: number): number => (seed ^ offset) >>> 0;
