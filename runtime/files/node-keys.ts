/** Opens the keys of a node's directory before anything else reads it, and rotates them. */
import { describeFailure, type DiskOperation, isDenial } from "../../engine/storage/disk.ts";
import {
  type EncryptionConfig,
  openKeys,
  rotateKey,
} from "../../engine/storage/encryption/keys.ts";
import type { EncryptionLayer } from "../../engine/storage/encryption/layer.ts";
import { type FileDisk, type OpenDisk, openDisk } from "./disk.ts";
import { probeLocks } from "./lock.ts";
import type { OperationFailure } from "./operations.ts";
import { MAX_OPEN } from "./pool.ts";
import type { Logger } from "../log.ts";
import { problemOf } from "../problem.ts";
import { NODE_CIPHER } from "../encryption/cipher.ts";
import { opensAllFiles } from "../../engine/placement/needed-keys.ts";

const MAX_CHECK_MS = 600_000;

/** As `openDisk`. With a wrong or missing key no file is changed. */
export async function openNodeDisk(
  directory: string,
  config: EncryptionConfig,
  logger: Logger,
): Promise<OpenDisk> {
  const opened = openDisk(directory, logger, MAX_OPEN, await probeLocks(directory));
  if (!opened.ok) return opened;
  const problem = await useKeys(opened.disk, config, logger).catch(problemOf);
  if (problem === undefined) return opened;
  await opened.disk.close();
  return { ok: false, detail: `${directory}: ${problem}` };
}

async function useKeys(
  disk: FileDisk,
  config: EncryptionConfig,
  logger: Logger,
): Promise<string | undefined> {
  const opened = openKeys(disk.stored, config, NODE_CIPHER, Date.now(), (keys) =>
    opensAllFiles(disk.stored, keys, NODE_CIPHER),
  );
  if (!opened.ok) return `${opened.detail} (see security.encryption.master-key)`;
  let { ring } = opened;
  for (const [i, operation] of opened.operations.entries()) {
    const failure = await perform(disk, [operation]);
    if (failure === undefined) continue;
    const problem = `cannot write the key dictionary: ${isDenial(failure.reason) ? describeFailure(failure.reason) : failure.code}`;
    if (i === 0 || opened.fallback === undefined) return problem;
    logger.log("warn", problem);
    ring = opened.fallback;
    break;
  }
  if (ring === undefined) return undefined;
  logger.log("info", "encryption at rest", { method: config.method, data_keys: ring.keys.length });
  if (opened.usedPreviousKey && config.masterKey !== undefined) {
    logger.log("info", "the master key was replaced: previous-master-key is no longer needed");
  }
  rotateRegularly(disk, disk.encrypt(ring), config, logger);
  return undefined;
}

function rotateRegularly(
  disk: FileDisk,
  layer: EncryptionLayer,
  config: EncryptionConfig,
  logger: Logger,
): void {
  const later = (): void => {
    setTimeout(() => void check(), Math.min(config.rotationMs / 4, MAX_CHECK_MS)).unref();
  };
  const check = async (): Promise<void> => {
    if (disk.isClosed) return;
    const change = rotateKey(layer.ring, config, NODE_CIPHER, Date.now());
    if (change !== undefined) {
      const failure = await perform(disk, change.operations);
      if (failure === undefined) {
        layer.ring = change.ring;
        logger.log("info", "the data key was rotated", { data_keys: change.ring.keys.length });
      } else logger.log("warn", "cannot rotate the data key", { code: failure.code });
    }
    later();
  };
  later();
}

const perform = (
  disk: FileDisk,
  operations: readonly DiskOperation[],
): Promise<OperationFailure | undefined> =>
  new Promise((resolve) => disk.performStored(operations, resolve));
