/** The capacity, used size and available space of a store, as TiKV defines them. */
import { StoredBytes } from "../../base/sizes.ts";
import type { DiskReader } from "../../storage/disk.ts";
import { totalBytes } from "../../storage/lsm/version.ts";
import type { StorageState } from "../../storage/state.ts";
import type { StoreConfig } from "../types.ts";

type Disk = Pick<DiskReader, "capacity">;

export interface DiskUsage {
  readonly capacity: StoredBytes;
  readonly usedSize: StoredBytes;
  readonly available: StoredBytes;
}

/** The store's current share of the file system, or its configured capacity if that is less. */
export function capacityOf(config: StoreConfig, disk: Disk): StoredBytes {
  const { capacityBytes, storesOnDisk = 1 } = config;
  const share = Math.floor((disk.capacity?.() ?? 0) / storesOnDisk);
  const hasBoth = share > 0 && capacityBytes > 0;
  return StoredBytes(hasBoth ? Math.min(share, capacityBytes) : share || capacityBytes);
}

/** The log, the manifest and its tables. Tables that are being written or deleted are left out. */
export function usedSizeOf({ log, tree }: StorageState): StoredBytes {
  let bytes = tree.manifest?.size ?? 0;
  for (const segment of log.segments) bytes += segment.size;
  for (const level of Object.values(tree.version.sums).flat()) bytes += level.bytes;
  for (const { tables } of tree.staged) bytes += totalBytes(tables);
  return StoredBytes(bytes);
}

/**
 * PD does not know the reserve, and takes an `available` of 0 to mean that the store refuses
 * writes. A store that has only exceeded its configured capacity accepts them, and reports 1.
 */
export function diskUsage(
  config: StoreConfig,
  storage: StorageState,
  disk: Disk,
  freeBytes: number,
): DiskUsage {
  const [capacity, usedSize] = [capacityOf(config, disk), usedSizeOf(storage)];
  const isFull = freeBytes < config.throttle.reserveBytes;
  const freeShare = isFull ? 0 : Math.floor(freeBytes / (config.storesOnDisk ?? 1));
  const available = StoredBytes(Math.min(freeShare, Math.max(1, capacity - usedSize)));
  return { capacity, usedSize, available };
}
