/** The settings `security.encryption.*`, which stores and placement members share. */
import { getCiphers } from "node:crypto";
import { METHODS } from "../../engine/storage/encryption/cipher.ts";
import { type EncryptionConfig, NO_ENCRYPTION } from "../../engine/storage/encryption/keys.ts";
import { ALGORITHMS } from "../encryption/cipher.ts";
import { readKeyFile } from "../encryption/key-file.ts";
import type { Values } from "./file.ts";

export const ENCRYPTION_SCHEMA = {
  "security.encryption.data-encryption-method": "text",
  "security.encryption.data-key-rotation-period": "duration",
  "security.encryption.master-key.type": "text",
  "security.encryption.master-key.path": "text",
  "security.encryption.previous-master-key.type": "text",
  "security.encryption.previous-master-key.path": "text",
} as const;

type File = Values<typeof ENCRYPTION_SCHEMA>;

const METHOD = "security.encryption.data-encryption-method";
const PERIOD = "security.encryption.data-key-rotation-period";
const MIN_ROTATION_MS = 1000;

/** Reads the key files. A string says what is wrong. */
export function encryptionSettings(file: File): EncryptionConfig | string {
  const method = METHODS.find((name) => name === (file[METHOD] ?? "plaintext").toLowerCase());
  if (method === undefined) return `${METHOD} must be one of ${METHODS.join(", ")}`;
  const masterKey = keyOf(file, "master-key");
  if (typeof masterKey === "string") return masterKey;
  const previousMasterKey = keyOf(file, "previous-master-key");
  if (typeof previousMasterKey === "string") return previousMasterKey;
  const rotationMs = file[PERIOD] ?? NO_ENCRYPTION.rotationMs;
  if (method !== "plaintext") {
    if (masterKey === undefined)
      return `${METHOD} needs security.encryption.master-key, with type = "file" and a path`;
    if (!getCiphers().includes(ALGORITHMS[method]))
      return `${METHOD}: this build of Node does not have ${method}`;
    if (rotationMs < MIN_ROTATION_MS) return `${PERIOD} must be at least 1s`;
  }
  return { method, rotationMs, masterKey, previousMasterKey };
}

function keyOf(
  file: File,
  name: "master-key" | "previous-master-key",
): Uint8Array | string | undefined {
  const table = `security.encryption.${name}` as const;
  const type = file[`${table}.type`] ?? "plaintext";
  const path = file[`${table}.path`];
  if (type === "plaintext") return undefined;
  const key =
    type !== "file"
      ? 'type must be "file" or "plaintext": key management services are not supported'
      : path === undefined
        ? 'type = "file" needs a path'
        : readKeyFile(path);
  if (typeof key !== "string") return key;
  // Earlier releases ignored these tables while the method was plaintext. A directory that does
  // need the key reports that when it is opened.
  return (file[METHOD] ?? "plaintext") === "plaintext" ? undefined : `${table}: ${key}`;
}
