/** The settings of the LSM tree, and their defaults. */
import type { CompressionConfig } from "../table/compression.ts";

/** Sizes are in bytes. */
export interface LsmConfig extends CompressionConfig {
  /** Size at which a table is closed and the next one begun. */
  readonly tableBytes: number;
  /** Level 0 is compacted when this many of its tables overlap one key. */
  readonly levelZeroTables: number;
  /** The size at which level 0 is compacted, and the target size of level 1. */
  readonly levelBytes: number;
  /** The target ratio of the last level's size to that of all levels between it and level 0. */
  readonly levelGrowth: number;
  /** The maximum number of concurrent compactions. */
  readonly compactions: number;
  /** A compaction's write rate limit while there is no debt; 0 for no limit. */
  readonly bytesPerSecond: number;
  /** The rate limit grows by `bytesPerSecond` for each this many bytes of debt. */
  readonly debtBytes: number;
  /** The size at which the manifest is rewritten, unless too little of it is obsolete. */
  readonly manifestBytes: number;
  /** Overrides `SMALL_MERGE_BYTES`. */
  readonly smallMergeBytes?: number;
}

const MIB = 1 << 20;
/** A merge of up to this size costs little more than its syncs, so nothing is done to avoid it. */
const SMALL_MERGE_BYTES = 64 << 10;

export const smallMergeBytes = (config: LsmConfig): number =>
  config.smallMergeBytes ?? SMALL_MERGE_BYTES;

export const DEFAULT_LSM: LsmConfig = {
  table: {
    blockBytes: 4 << 10,
    zstdBlockBytes: 16 << 10,
    restartInterval: 16,
    filterBits: 10,
    partitionBlocks: 128,
  },
  tableBytes: 8 * MIB,
  levelZeroTables: 4,
  levelBytes: 64 * MIB,
  levelGrowth: 3,
  compactions: 1,
  bytesPerSecond: 32 * MIB,
  debtBytes: 64 * MIB,
  codecs: ["none", "none", "none", "zstd", "zstd", "zstd", "zstd"],
  manifestBytes: MIB,
  smallMergeBytes: SMALL_MERGE_BYTES,
};

/** A tree that would have more tables makes larger ones, up to `MAX_TABLE_GROWTH` times. */
const MANY_TABLES = 16_384;
const MAX_TABLE_GROWTH = 8;

/** The size of new tables in a tree of `totalBytes`. Versions and manifests list every table. */
export const tableBytesAt = ({ tableBytes }: LsmConfig, totalBytes: number): number =>
  tableBytes *
  Math.min(Math.max(Math.ceil(totalBytes / tableBytes / MANY_TABLES), 1), MAX_TABLE_GROWTH);
