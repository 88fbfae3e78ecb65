/** The default settings of the LSM tree. */
import type { LsmConfig } from "./types.ts";

const MIB = 1 << 20;

export const DEFAULT_LSM: LsmConfig = {
  table: {
    blockBytes: 4 << 10,
    restartInterval: 16,
    compression: "none",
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
  compressFrom: undefined,
  manifestBytes: MIB,
};

/** A tree that would have more tables makes larger ones, up to `MAX_TABLE_GROWTH` times. */
const MANY_TABLES = 16_384;
const MAX_TABLE_GROWTH = 8;

/** The size of new tables in a tree of `totalBytes`. Versions and manifests list every table. */
export const tableBytesAt = ({ tableBytes }: LsmConfig, totalBytes: number): number =>
  tableBytes *
  Math.min(Math.max(Math.ceil(totalBytes / tableBytes / MANY_TABLES), 1), MAX_TABLE_GROWTH);
