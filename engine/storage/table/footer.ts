/**
 * A table's footer, which identifies the format and locates the other sections. The sections are
 * contiguous from the start of the file, so their sizes are enough.
 *
 * ```
 * table                          footer, 40 bytes
 *  data blocks                    0  8  number under which the table was written
 *  partitions, or nothing         8  4  size of all data blocks, sealed
 *  filter block, or nothing      12  4  size of the filter block, sealed; 0 without one
 *  index block                   16  4  size of the index block, sealed
 *  properties block              20  4  size of the properties block, sealed
 *  footer                        24  4  size of all partitions (`partitions.ts`), sealed
 *                                28  4  XXH32 of bytes 0 to 28; seed 3 in version 3, else 0
 *                                32  7  "RUTILET"
 *                                39  1  version: 3 with zstd, else 2 with partitions, else 1
 * ```
 *
 * The number was assigned by the store that wrote the table; a store that receives the file gives
 * it another. The XXH32 of the number's eight bytes is the table's seed, from which the checksums
 * of all blocks start. Integers are big-endian.
 */
import { assert } from "../../base/assert.ts";
import { readSafeU64, readU32, writeSafeU64, writeU32 } from "../../base/big-endian.ts";
import { xxh32 } from "../../base/xxhash.ts";

export const FOOTER_BYTES = 40;

/** The highest version that this program reads. */
export const TABLE_VERSION = 3;

const MAGIC = "RUTILET";
const ZSTD_VERSION = 3;
const COVERED = 28;
const MAGIC_AT = 32;

/** Sizes in bytes of the sections of a table. */
export interface Footer {
  readonly number: number;
  readonly dataSize: number;
  readonly filterSize: number;
  readonly indexSize: number;
  readonly propertiesSize: number;
  /** Absent without partitions. */
  readonly partitionsSize?: number;
}

export type ReadFooter =
  | { readonly ok: true; readonly footer: Footer }
  | {
      readonly ok: false;
      /** `unreadable`: the table is of another version. */
      readonly reason: "corrupt" | "unreadable";
      readonly detail: string;
    };

/** The seed of the checksums in a table written under `number`. */
export function tableSeed(number: number): number {
  const bytes = new Uint8Array(8);
  writeSafeU64(number, bytes, 0);
  return xxh32(bytes, 0, 8, 0);
}

export function encodeFooter(footer: Footer, hasZstd: boolean = false): Uint8Array {
  const bytes = new Uint8Array(FOOTER_BYTES);
  writeSafeU64(footer.number, bytes, 0);
  const { dataSize, filterSize, indexSize, propertiesSize, partitionsSize = 0 } = footer;
  const sizes = [dataSize, filterSize, indexSize, propertiesSize, partitionsSize];
  for (const [i, size] of sizes.entries()) {
    assert(size <= 0xffff_ffff, "a table is smaller than 4 GiB");
    writeU32(size, bytes, 8 + 4 * i);
  }
  const version = hasZstd ? ZSTD_VERSION : partitionsSize === 0 ? 1 : 2;
  writeU32(checksumOf(bytes, version), bytes, COVERED);
  for (let i = 0; i < MAGIC.length; i++) bytes[MAGIC_AT + i] = MAGIC.charCodeAt(i);
  bytes[MAGIC_AT + MAGIC.length] = version;
  return bytes;
}

/** Reads the last `FOOTER_BYTES` of a file of `fileSize` bytes. */
export function decodeFooter(bytes: Uint8Array, fileSize: number): ReadFooter {
  for (let i = 0; i < MAGIC.length; i++) {
    if (bytes[MAGIC_AT + i] !== MAGIC.charCodeAt(i)) {
      return corrupt("the table's magic number is missing");
    }
  }
  const version = bytes[MAGIC_AT + MAGIC.length]!;
  if (version === 0 || version > TABLE_VERSION) {
    const detail = `version ${version} of the table format is unknown; this program knows 1 to ${TABLE_VERSION}`;
    return { ok: false, reason: "unreadable", detail };
  }
  const number = readSafeU64(bytes, 0);
  if (checksumOf(bytes, version) !== readU32(bytes, COVERED) || number === undefined) {
    return corrupt("the footer does not match its checksum");
  }
  const dataSize = readU32(bytes, 8);
  const filterSize = readU32(bytes, 12);
  const indexSize = readU32(bytes, 16);
  const propertiesSize = readU32(bytes, 20);
  const partitionsSize = readU32(bytes, 24);
  // The checksum does not tell the first two versions apart.
  if (version !== ZSTD_VERSION && (version === 1) !== (partitionsSize === 0))
    return corrupt("the footer contradicts its version");
  if (
    dataSize + partitionsSize + filterSize + indexSize + propertiesSize + FOOTER_BYTES !==
    fileSize
  ) {
    return corrupt("the sizes in the footer do not add up to the file size");
  }
  const footer = { number, dataSize, filterSize, indexSize, propertiesSize };
  return { ok: true, footer: partitionsSize === 0 ? footer : { ...footer, partitionsSize } };
}

const checksumOf = (bytes: Uint8Array, version: number): number =>
  xxh32(bytes, 0, COVERED, version < ZSTD_VERSION ? 0 : version);

const corrupt = (detail: string): ReadFooter => ({ ok: false, reason: "corrupt", detail });
