/**
 * RocksDB's block-based tables, in which TiKV writes backups. Integers are little-endian.
 *
 *   file      data blocks, meta blocks, index block, metaindex block, footer
 *   footer    checksum type (1); handles of metaindex and index, padded to 40; format version (4);
 *             magic (8)
 *   handle    offset and size without the trailer, as varints
 *   trailer   after each block: codec (1), masked CRC-32C of block and codec (4)
 *   block     entries, restart offsets (4 each), their count (4)
 *   entry     shared key bytes, other key bytes and value bytes, as varints; those bytes
 *   data key  the key, its type (1: put) and a sequence number (7)
 *
 * LZ4 and zstd blocks begin with their plain size as a varint. From format version 4 on, the index
 * may omit value sizes, and hold differences of block sizes instead of handles.
 */
import { crc32c } from "../../../../engine/base/checksum.ts";

export const FOOTER_BYTES = 53;
export const VERSION_OFFSET = 41;
export const MAGIC: Uint8Array = Uint8Array.of(0xf7, 0xcf, 0xf4, 0x85, 0xb7, 0x41, 0xe2, 0x88);
export const TRAILER_BYTES = 5;
export const KEY_SUFFIX_BYTES = 8;
export const PUT_TYPE = 1;
export const CRC32C_TYPE = 1;
export const PROPERTIES = "rocksdb.properties";
export const BYTEWISE_COMPARATOR = "leveldb.BytewiseComparator";

export const Codec = { none: 0, snappy: 1, lz4: 4, lz4hc: 5, zstd: 7 } as const;

export interface Handle {
  readonly offset: number;
  readonly size: number;
}

/** The checksum in the trailer of the block at `handle`. */
export function blockChecksum(bytes: Uint8Array, { offset, size }: Handle): number {
  const crc = crc32c(bytes, offset, offset + size + 1);
  return (((crc >>> 15) | (crc << 17)) + 0xa282_ead8) >>> 0;
}

const viewOf = ({ buffer, byteOffset, length }: Uint8Array): DataView =>
  new DataView(buffer, byteOffset, length);

export const readFixed32 = (bytes: Uint8Array, at: number): number =>
  viewOf(bytes).getUint32(at, true);

export const writeFixed32 = (value: number, bytes: Uint8Array, at: number): void =>
  viewOf(bytes).setUint32(at, value, true);
