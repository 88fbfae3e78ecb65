/** Checks the directory of a member or a store before data keys are dropped. */
import { concatBytes } from "../base/bytes.ts";
import { createWire } from "../base/wire.ts";
import type { DiskReader } from "../storage/disk.ts";
import type { Cipher } from "../storage/encryption/cipher.ts";
import type { DataKey } from "../storage/encryption/dictionary.ts";
import { isDataFile } from "../storage/encryption/header.ts";
import { EncryptionLayer } from "../storage/encryption/layer.ts";
import { open } from "../storage/open.ts";
import { DEFAULT_CONFIG } from "./config.ts";
import { loadCatalogFile } from "./snapshot-file.ts";
import { GROUP } from "./state.ts";

/** Whether these keys open the log, the manifest, and every file that those name. */
export function opensAllFiles(disk: DiskReader, keys: readonly DataKey[], cipher: Cipher): boolean {
  const files = new EncryptionLayer(disk, { keys, current: undefined }, cipher);
  const wire = createWire(Number.POSITIVE_INFINITY, disk.crc32);
  const opened = open(files, DEFAULT_CONFIG.storage, wire);
  if (!opened.ok) return false;
  const { identity, damage, groups, applyStates } = opened.recovered;
  const restored = groups.find(({ region }) => region === GROUP)?.restored;
  const catalog =
    (restored && concatBytes(restored.chunks)) ??
    applyStates.find(({ region }) => region === GROUP)?.meta;
  return (
    identity !== undefined &&
    damage.length === 0 &&
    (catalog && loadCatalogFile(files, catalog, wire))?.ok !== false &&
    files.list().every((file) => !isDataFile(file) || typeof files.layoutOf(file) !== "string")
  );
}
