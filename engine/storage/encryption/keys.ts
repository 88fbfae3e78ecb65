/**
 * Creates, rotates and drops a directory's data keys. A key is durable before any file uses it. It
 * is dropped only at startup, when no job can be about to use it, and only if no file uses it.
 */
import { readU64 } from "../../base/big-endian.ts";
import type { DiskOperation, DiskReader, FileName } from "../disk.ts";
import { fileNumber } from "../files.ts";
import { type Cipher, KEY_BYTES, type Method } from "./cipher.ts";
import {
  type DataKey,
  DICTIONARY,
  readDictionary,
  unsealKeys,
  writeDictionary,
} from "./dictionary.ts";
import { isDataFile, readEncryptionHeader } from "./header.ts";

export interface EncryptionConfig {
  /** For new files. Any but `plaintext` needs `masterKey`. */
  readonly method: Method;
  readonly rotationMs: number;
  readonly masterKey: Uint8Array | undefined;
  /** Tried if `masterKey` does not open the dictionary. */
  readonly previousMasterKey: Uint8Array | undefined;
}

export const NO_ENCRYPTION: EncryptionConfig = {
  method: "plaintext",
  rotationMs: 7 * 86_400_000,
  masterKey: undefined,
  previousMasterKey: undefined,
};

/** A running node stops rotating at this many keys, until a start drops the unused ones. */
export const MAX_DATA_KEYS = 10_000;

/** Plain data, so that it can be sent to a thread. */
export interface KeyRing {
  readonly keys: readonly DataKey[];
  /** For new files. Undefined: they are plain. */
  readonly current: DataKey | undefined;
}

/** `ring` may be used once `operations` have been performed, without the encryption layer. */
export interface KeyChange<Ring = KeyRing> {
  readonly ring: Ring;
  readonly operations: readonly DiskOperation[];
}

export type OpenedKeys =
  | (KeyChange<KeyRing | undefined> & {
      readonly ok: true;
      /** Usable if any but the first operation fails: a full disk must not prevent a start. */
      readonly fallback: KeyRing | undefined;
      readonly usedPreviousKey: boolean;
    })
  | { readonly ok: false; readonly detail: string };

/**
 * Changes nothing. The ring is undefined if no file is encrypted, and none will be. A file may be
 * absent or misread for a while, so keys are dropped only if the others `suffice` for all files
 * that the directory should have.
 */
export function openKeys(
  disk: DiskReader,
  config: EncryptionConfig,
  cipher: Cipher,
  nowMs: number,
  suffice: (keys: readonly DataKey[]) => boolean = () => true,
): OpenedKeys {
  const unsealed = unsealDirectory(disk, config, cipher);
  if (typeof unsealed === "string") return { ok: false, detail: unsealed };
  const { keys, usedPreviousKey } = unsealed;
  const isOff = config.method === "plaintext";
  const usage = keysInUse(disk, isOff && keys.length === 0);
  for (const [id, file] of usage.files) {
    if (keys.some((key) => key.id === id)) continue;
    const cause = keys.length === 0 ? "is missing" : "does not have its data key";
    return { ok: false, detail: `${file} is encrypted, but ${DICTIONARY} ${cause}` };
  }
  const opened = { ok: true, usedPreviousKey, fallback: undefined } as const;
  if (isOff && keys.length === 0) return { ...opened, ring: undefined, operations: [] };
  // A killed process may have left a new dictionary, or the removal of a file, not yet durable.
  const sync: DiskOperation = { type: "sync_directory" };
  const last = keys.at(-1);
  const found: KeyRing = { keys, current: last?.method === config.method ? last : undefined };
  const used = keys.filter(
    (key) => !usage.isComplete || usage.files.has(key.id) || key === found.current,
  );
  const kept = used.length === keys.length || suffice(used) ? used : keys;
  if (isOff && kept.length === 0) {
    const operations = [sync, { type: "remove", file: DICTIONARY } as const, sync];
    return { ...opened, ring: undefined, operations };
  }
  // The previous master key may have leaked, and the current data key with it, so rotate that.
  const pruned = { keys: kept, current: usedPreviousKey ? undefined : found.current };
  const ring = withNewKey(pruned, config, cipher, nowMs) ?? pruned;
  const { masterKey } = config;
  const isSame = ring === pruned && kept.length === keys.length && !usedPreviousKey;
  if (isSame || masterKey === undefined) return { ...opened, ring: found, operations: [sync] };
  const isOptional = !usedPreviousKey && (isOff || found.current !== undefined);
  const operations = [sync, ...writeDictionary(ring.keys, masterKey, cipher)];
  return { ...opened, ring, operations, fallback: isOptional ? found : undefined };
}

/** The next data key, if one is due. If the operations fail, `before` stays valid. */
export function rotateKey(
  before: KeyRing,
  config: EncryptionConfig,
  cipher: Cipher,
  nowMs: number,
): KeyChange | undefined {
  if (config.masterKey === undefined || before.keys.length >= MAX_DATA_KEYS) return undefined;
  const ring = withNewKey(before, config, cipher, nowMs);
  return ring && { ring, operations: writeDictionary(ring.keys, config.masterKey, cipher) };
}

function withNewKey(
  { keys, current }: KeyRing,
  { method, rotationMs }: EncryptionConfig,
  cipher: Cipher,
  nowMs: number,
): KeyRing | undefined {
  if (method === "plaintext") return undefined;
  // A key from the future was made with a wrong clock, and would otherwise stay until then.
  if (current !== undefined && Math.abs(nowMs - current.createdMs) < rotationMs) return undefined;
  const taken = new Set(keys.map((key) => key.id));
  let id = readU64(cipher.random(8), 0);
  while (taken.has(id)) id = readU64(cipher.random(8), 0);
  const key = { id, method, createdMs: nowMs, secret: cipher.random(KEY_BYTES[method]) };
  return { keys: [...keys, key], current: key };
}

function unsealDirectory(
  disk: DiskReader,
  { masterKey, previousMasterKey }: EncryptionConfig,
  cipher: Cipher,
): { readonly keys: readonly DataKey[]; readonly usedPreviousKey: boolean } | string {
  const dictionary = readDictionary(disk);
  if (dictionary === undefined) return { keys: [], usedPreviousKey: false };
  if (typeof dictionary === "string") return dictionary;
  const keys = masterKey && unsealKeys(dictionary, masterKey, cipher);
  if (keys !== undefined) return { keys, usedPreviousKey: false };
  const old = previousMasterKey && unsealKeys(dictionary, previousMasterKey, cipher);
  if (old !== undefined) return { keys: old, usedPreviousKey: true };
  return (masterKey ?? previousMasterKey) === undefined
    ? "the data is encrypted, but no master key is given"
    : `wrong master key: ${DICTIONARY} was sealed with another one`;
}

/** One file for each key. The log and the manifest suffice to recognize an encrypted directory. */
function keysInUse(
  disk: DiskReader,
  skipsTables: boolean,
): { readonly files: ReadonlyMap<bigint, FileName>; readonly isComplete: boolean } {
  const files = new Map<bigint, FileName>();
  let isComplete = true;
  for (const file of disk.list()) {
    const isFramed = (fileNumber("log", file) ?? fileNumber("manifest", file)) !== undefined;
    if (!isDataFile(file) || (skipsTables && !isFramed)) continue;
    const header = readEncryptionHeader(disk, file);
    if (typeof header !== "string") files.set(header.keyId, file);
    else if (header === "io_error") isComplete = false;
  }
  return { files, isComplete };
}
