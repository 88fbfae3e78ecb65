/**
 * The header of an encrypted file. It is part of the file, so there is no separate file dictionary
 * to keep consistent with the directory. A file without a valid header counts as plain; if it is
 * not, its own checksums report the damage.
 *
 * ```
 *  0  8  "RUTILEE", version 1
 *  8  8  id of the data key
 * 16 16  initial counter, random
 * 32  4  crc32 of bytes 0 to 32
 * ```
 */
import { readU32, readU64, writeU32, writeU64 } from "../../base/big-endian.ts";
import { equalBytes, type Key, keyToBytes } from "../../base/bytes.ts";
import { crc32 } from "../../base/checksum.ts";
import type { DiskReader, FileName, ReadFailure } from "../disk.ts";

export const ENCRYPTION_HEADER_BYTES = 36;
const MAGIC = keyToBytes("RUTILEE\x01" as Key);

/**
 * Only files with these names are encrypted and checked for headers. A directory may also hold
 * entries that the node must not read, such as the directories of other stores.
 */
export const isDataFile = (file: FileName): boolean =>
  /^(log|manifest|table|catalog)-\d+(\.tmp)?$/.test(file);

export interface EncryptionHeader {
  readonly keyId: bigint;
  readonly iv: Uint8Array;
}

export function encodeEncryptionHeader({ keyId, iv }: EncryptionHeader): Uint8Array {
  const bytes = new Uint8Array(ENCRYPTION_HEADER_BYTES);
  bytes.set(MAGIC);
  writeU64(keyId, bytes, 8);
  bytes.set(iv, 16);
  writeU32(crc32(bytes, 0, 32), bytes, 32);
  return bytes;
}

/** `short`: the file is plain, or its header is still being written. */
export function readEncryptionHeader(
  disk: DiskReader,
  file: FileName,
): EncryptionHeader | "plain" | "short" | ReadFailure {
  const read = disk.read(file, 0, ENCRYPTION_HEADER_BYTES);
  if (!read.ok) return read.reason;
  const { bytes } = read;
  if (bytes.length < ENCRYPTION_HEADER_BYTES) return "short";
  if (!equalBytes(bytes.subarray(0, 8), MAGIC)) return "plain";
  if (crc32(bytes, 0, 32) !== readU32(bytes, 32)) return "plain";
  return { keyId: readU64(bytes, 8), iv: bytes.slice(16, 32) };
}
