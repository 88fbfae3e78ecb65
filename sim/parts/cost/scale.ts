/**
 * Production's settings under one scale factor. It divides the sizes of memtables, tables, levels,
 * logs and regions, and all rates in bytes. So the numbers of tables and regions, and the durations
 * of jobs, are those of production. Rows, blocks, requests and timers keep their sizes.
 */
import { DEFAULT_SIZES, type Sizes } from "../../../backup/core/ports.ts";
import { DEFAULT_BASE, defaultStoreSettings, splitLimit } from "../../../engine/store/defaults.ts";
import { DEFAULT_STORE, type StoreSettings } from "../../../engine/store/defaults.ts";
import { type DiskModel, HEALTHY_DISK } from "../../disk/model.ts";

export const SCALE = 256;

/** As `docs/design/` gives it. Budgets do not follow a change of the engine's defaults. */
export const BLOCK_BYTES: number = 4 << 10;
/** A backup's file is one request, and must not be smaller than the longest read-ahead. */
const MIN_FILE_BYTES = 256 << 10;
/** The cache holds this share of the data, and the objects of open tables, which do not scale. */
const CACHED_SHARE = 1 / 10;
const OPEN_TABLE_BYTES = 3 << 10;

export const scaled = (bytes: number, least: number = BLOCK_BYTES): number =>
  Math.max(Math.floor(bytes / SCALE), least);

export const DISK: DiskModel = {
  ...HEALTHY_DISK,
  sharedBytesPerSecond: scaled(HEALTHY_DISK.bytesPerSecond),
};

/**
 * PD counts sizes in whole MiB, so they cannot be scaled. It sends a store 1 GiB of snapshots at a
 * time, which are four regions.
 */
export const SCHEDULE = { "max-merge-region-size": 0, "max-snapshot-count": 4 } as const;

export const BACKUP_SIZES: Sizes = {
  ...DEFAULT_SIZES,
  fileBytes: scaled(DEFAULT_SIZES.fileBytes, MIN_FILE_BYTES),
  uploadBytes: scaled(DEFAULT_SIZES.uploadBytes, MIN_FILE_BYTES),
  regionBytes: scaled(DEFAULT_SIZES.regionBytes, MIN_FILE_BYTES),
};

/** Returns the settings of a store with `dataBytes` of simulated data. */
export function scaledSettings(dataBytes: number): StoreSettings {
  const tableBytes = scaled(DEFAULT_STORE.storage.lsm.tableBytes);
  const settings = defaultStoreSettings({
    ...DEFAULT_BASE,
    memoryBytes: scaled(DEFAULT_BASE.memoryBytes),
    memtableBytes: scaled(DEFAULT_BASE.memtableBytes),
    freezeLogBytes: scaled(DEFAULT_BASE.freezeLogBytes),
    cacheBytes: Math.ceil(dataBytes * (CACHED_SHARE + OPEN_TABLE_BYTES / tableBytes)),
  });
  const { split, load, throttle, region, storage } = settings;
  return {
    ...settings,
    reads: DEFAULT_STORE.reads,
    ingestBytes: scaled(settings.ingestBytes!),
    split: {
      ...split,
      bytes: splitLimit(scaled(split.bytes.target)),
      keys: splitLimit(scaled(split.keys.target, 1)),
    },
    load: { ...load, bulkBytesPerSecond: scaled(load.bulkBytesPerSecond) },
    throttle: {
      ...throttle,
      memoryBytes: throttle.memoryBytes + settings.cacheBytes,
      softDebtBytes: scaled(throttle.softDebtBytes),
      hardDebtBytes: scaled(throttle.hardDebtBytes),
      bytesPerSecond: scaled(throttle.bytesPerSecond),
      reserveBytes: scaled(throttle.reserveBytes),
    },
    region: {
      ...region,
      chunkBytes: scaled(region.chunkBytes),
      manyEntries: scaled(region.manyEntries!, 1),
    },
    storage: {
      ...storage,
      segmentBytes: scaled(DEFAULT_STORE.storage.segmentBytes),
      preallocateBytes: scaled(storage.preallocateBytes!),
      sliceBytes: scaled(storage.sliceBytes),
      lsm: { ...storage.lsm, tableBytes, bytesPerSecond: scaled(storage.lsm.bytesPerSecond) },
    },
  };
}
