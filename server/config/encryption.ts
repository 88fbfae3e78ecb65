/** The settings `security.encryption.*`, which stores and placement members share. */
import { getCiphers } from "node:crypto";
import { METHODS } from "../../engine/storage/encryption/cipher.ts";
import type { EncryptionConfig } from "../../engine/storage/encryption/keys.ts";
import { ALGORITHMS } from "../../runtime/encryption/cipher.ts";
import { readKeyFile } from "../../runtime/encryption/key-file.ts";
import { boundsProblems } from "./bounds.ts";
import { defaultsOf, type FileOf } from "./setting.ts";
import { ENCRYPTION_SETTINGS } from "./settings/shared.ts";

type File = FileOf<typeof ENCRYPTION_SETTINGS>;

const METHOD = "security.encryption.data-encryption-method";
const PERIOD = "security.encryption.data-key-rotation-period";
const DEFAULTS = defaultsOf(ENCRYPTION_SETTINGS);

const methodOf = (file: File): string => (file[METHOD] ?? DEFAULTS[METHOD]).toLowerCase();

/** Reads the key files. A string says what is wrong. */
export function encryptionSettings(file: File): EncryptionConfig | string {
  const method = METHODS.find((name) => name === methodOf(file));
  if (method === undefined) return `${METHOD} must be one of ${METHODS.join(", ")}`;
  const masterKey = keyOf(file, "master-key");
  const rotationMs = file[PERIOD] ?? DEFAULTS[PERIOD];
  if (method !== "plaintext") {
    if (typeof masterKey === "string") return masterKey;
    if (masterKey === undefined)
      return `${METHOD} needs security.encryption.master-key, with type = "file" and a path`;
    if (!getCiphers().includes(ALGORITHMS[method]))
      return `${METHOD}: this build of Node does not have ${method}`;
    const [problem] = boundsProblems(file, ENCRYPTION_SETTINGS);
    if (problem !== undefined) return problem;
  }
  // Other keys may be unusable. A directory that needs one reports that when it is opened.
  const previousMasterKey = usable(keyOf(file, "previous-master-key"));
  return { method, rotationMs, masterKey: usable(masterKey), previousMasterKey };
}

export const unusedKeyProblem = (file: File): string | undefined =>
  file[METHOD] === undefined && keyOf(file, "master-key") !== undefined
    ? `there is a master key, but new files would not be encrypted: set ${METHOD} to "aes256-ctr", or to "plaintext" if you want that`
    : undefined;

/** Returns the warnings for settings that `encryptionSettings` accepts. */
export function encryptionWarnings(file: File): readonly string[] {
  const keys = [keyOf(file, "master-key"), keyOf(file, "previous-master-key")];
  const unusable = keys.flatMap((key) =>
    typeof key === "string" ? [`a key is not used: ${key}`] : [],
  );
  if (methodOf(file) !== "plaintext" || keys[0] === undefined) return unusable;
  return [`new files are not encrypted: ${METHOD} is "plaintext"`, ...unusable];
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
