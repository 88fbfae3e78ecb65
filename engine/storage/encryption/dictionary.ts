/**
 * The file `key.dict`: a directory's data keys, sealed with the master key. It is replaced as a
 * whole. The list of keys can be read without the master key, and the checksum tells damage from a
 * wrong key.
 *
 * ```
 * "RUTILEK", version 1                  8 bytes
 * number of keys                        4
 * for each key, oldest first           17: id 8, method 1, creation in ms since 1970 8
 * sealed: all of the above, then each key's secret
 * crc32 of all of the above             4
 * ```
 */
import {
  readSafeU64,
  readU32,
  readU64,
  writeSafeU64,
  writeU32,
  writeU64,
} from "../../base/big-endian.ts";
import { concatBytes, equalBytes, type Key, keyToBytes } from "../../base/bytes.ts";
import { crc32 } from "../../base/checksum.ts";
import { type DiskOperation, type DiskReader, type FileName, UNKNOWN_SIZE } from "../disk.ts";
import { temporary } from "../files.ts";
import { type Cipher, type CipherKey, type CipherMethod, KEY_BYTES, METHODS } from "./cipher.ts";

export const DICTIONARY: FileName = "key.dict";
const MAGIC = keyToBytes("RUTILEK\x01" as Key);
const LIST_AT = 12;
const ENTRY_BYTES = 17;

export interface KeyInfo {
  readonly id: bigint;
  readonly method: CipherMethod;
  readonly createdMs: number;
}

export interface DataKey extends KeyInfo, CipherKey {}

export interface Dictionary {
  readonly keys: readonly KeyInfo[];
  /** The bytes before `sealed`. */
  readonly list: Uint8Array;
  readonly sealed: Uint8Array;
}

export const isDictionaryFile = (file: FileName): boolean =>
  file === DICTIONARY || file === temporary(DICTIONARY);

/** Undefined if the directory has none. A string says what is wrong with it. */
export function readDictionary(disk: DiskReader): Dictionary | string | undefined {
  const size = disk.size(DICTIONARY);
  if (size === undefined) return undefined;
  if (size === UNKNOWN_SIZE) return `${DICTIONARY} cannot be read: io_error`;
  const read = disk.read(DICTIONARY, 0, size);
  if (!read.ok) return `${DICTIONARY} cannot be read: ${read.reason}`;
  const { bytes } = read;
  const end = bytes.length - 4;
  if (end < LIST_AT || crc32(bytes, 0, end) !== readU32(bytes, end)) {
    return `${DICTIONARY} is damaged: it does not match its checksum`;
  }
  const unknown = `${DICTIONARY} has a format that this program does not know`;
  const sealedAt = LIST_AT + ENTRY_BYTES * readU32(bytes, 8);
  if (!equalBytes(bytes.subarray(0, 8), MAGIC) || sealedAt > end) return unknown;
  const keys: KeyInfo[] = [];
  for (let at = LIST_AT; at < sealedAt; at += ENTRY_BYTES) {
    const method = METHODS[bytes[at + 8] ?? 0];
    const createdMs = readSafeU64(bytes, at + 9);
    if (method === undefined || method === "plaintext" || createdMs === undefined) return unknown;
    keys.push({ id: readU64(bytes, at), method, createdMs });
  }
  return { keys, list: bytes.subarray(0, sealedAt), sealed: bytes.subarray(sealedAt, end) };
}

/** Undefined if `masterKey` has not sealed this dictionary. */
export function unsealKeys(
  { keys, list, sealed }: Dictionary,
  masterKey: Uint8Array,
  cipher: Cipher,
): readonly DataKey[] | undefined {
  const bytes = cipher.unseal(masterKey, sealed);
  if (bytes === undefined || !equalBytes(bytes.subarray(0, list.length), list)) return undefined;
  let at = list.length;
  return keys.map((key) => ({ ...key, secret: bytes.slice(at, (at += KEY_BYTES[key.method])) }));
}

/** After a crash the directory has the old dictionary or this one. */
export function writeDictionary(
  keys: readonly DataKey[],
  masterKey: Uint8Array,
  cipher: Cipher,
): readonly DiskOperation[] {
  const list = new Uint8Array(LIST_AT + ENTRY_BYTES * keys.length);
  list.set(MAGIC);
  writeU32(keys.length, list, 8);
  for (const [i, { id, method, createdMs }] of keys.entries()) {
    const at = LIST_AT + ENTRY_BYTES * i;
    writeU64(id, list, at);
    list[at + 8] = METHODS.indexOf(method);
    writeSafeU64(createdMs, list, at + 9);
  }
  const sealed = cipher.seal(masterKey, concatBytes([list, ...keys.map(({ secret }) => secret)]));
  const bytes = concatBytes([list, sealed, new Uint8Array(4)]);
  writeU32(crc32(bytes, 0, bytes.length - 4), bytes, bytes.length - 4);
  const file = temporary(DICTIONARY);
  return [
    { type: "create", file },
    { type: "append", file, bytes },
    { type: "sync", file },
    { type: "rename", file, to: DICTIONARY },
    { type: "sync_directory" },
  ];
}
