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

const methodOf = (file: File): string => (file[METHOD] ?? "plaintext").toLowerCase();

/** Reads the key files. A string says what is wrong. */
export function encryptionSettings(file: File): EncryptionConfig | string {
  const method = METHODS.find((name) => name === methodOf(file));
  if (method === undefined) return `${METHOD} must be one of ${METHODS.join(", ")}`;
  const masterKey = keyOf(file, "master-key");
  const rotationMs = file[PERIOD] ?? NO_ENCRYPTION.rotationMs;
  if (method !== "plaintext") {
    if (typeof masterKey === "string") return masterKey;
    if (masterKey === undefined)
      return `${METHOD} needs security.encryption.master-key, with type = "file" and a path`;
    if (!getCiphers().includes(ALGORITHMS[method]))
      return `${METHOD}: this build of Node does not have ${method}`;
    if (rotationMs < MIN_ROTATION_MS) return `${PERIOD} must be at least 1s`;
  }
  // Other keys may be unusable. A directory that needs one reports that when it is opened.
  const previousMasterKey = usable(keyOf(file, "previous-master-key"));
  return { method, rotationMs, masterKey: usable(masterKey), previousMasterKey };
}

/** For settings that `encryptionSettings` accepts. */
export function encryptionWarnings(file: File): readonly string[] {
  const keys = [keyOf(file, "master-key"), keyOf(file, "previous-master-key")];
  const unusable = keys.flatMap((key) =>
    typeof key === "string" ? [`a key is not used: ${key}`] : [],
  );
  if (methodOf(file) !== "plaintext" || keys[0] === undefined) return unusable;
  const state = file[METHOD] === undefined ? "is not set" : 'is "plaintext"';
  return [
    `new files are not encrypted: there is a master key, but ${METHOD} ${state}`,
    ...unusable,
  ];
}

const usable = (key: Uint8Array | string | undefined): Uint8Array | undefined =>
  typeof key === "string" ? undefined : key;

/** Undefined if the file names no key. A string says what is wrong. */
function keyOf(
  file: File,
  name: "master-key" | "previous-master-key",
): Uint8Array | string | undefined {
  const table = `security.encryption.${name}` as const;
  const type = file[`${table}.type`] ?? "plaintext";
  const path = file[`${table}.path`];
  if (type === "plaintext")
    return path === undefined ? undefined : `${table}: a path needs type = "file"`;
  if (type !== "file")
    return `${table}: type must be "file" or "plaintext": key management services are not supported`;
  const key = path === undefined ? 'type = "file" needs a path' : readKeyFile(path);
  return typeof key === "string" ? `${table}: ${key}` : key;
}
