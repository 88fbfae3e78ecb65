/** Lets the offline commands read an encrypted directory. */
import { Option } from "commander";
import type { DiskReader } from "../../../engine/storage/disk.ts";
import { NO_ENCRYPTION, openKeys } from "../../../engine/storage/encryption/keys.ts";
import { EncryptionLayer } from "../../../engine/storage/encryption/layer.ts";
import { NODE_CIPHER } from "../../../runtime/encryption/cipher.ts";
import { readKeyFile } from "../../../runtime/encryption/key-file.ts";

export const masterKeyOption = (): Option =>
  new Option("--master-key <file>", "the master key, for encrypted data");

/** `files` as their node sees them, with the keys of `directory`. A string says what is wrong. */
export function decrypted(
  files: DiskReader,
  keyFile: string | undefined,
  directory: DiskReader = files,
): DiskReader | string {
  const masterKey = keyFile === undefined ? undefined : readKeyFile(keyFile);
  if (typeof masterKey === "string") return masterKey;
  const opened = openKeys(directory, { ...NO_ENCRYPTION, masterKey }, NODE_CIPHER, 0);
  if (!opened.ok) return `${opened.detail} (see --master-key)`;
  const { ring } = opened;
  return ring === undefined ? files : new EncryptionLayer(files, ring, NODE_CIPHER);
}
