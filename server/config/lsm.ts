/**
 * The settings of a store's LSM tree under TiKV's names. The tree treats its families alike, so
 * what TiKV sets for `defaultcf` counts for all of them.
 */
import type { LsmConfig } from "../../engine/storage/lsm/config.ts";
import type { TikvFile } from "./tikv-schema.ts";

const LEVELS = 7;
/** RocksDB's codecs. Each of them selects LZ4, the only one here. */
const CODECS = ["lz4", "lz4hc", "snappy", "zlib", "bzip2", "zstd"];

const NO_CODECS = ["disable", "no"];
const BOTTOMMOST = "rocksdb.defaultcf.bottommost-level-compression";

/** An error message, or undefined. `problem` is that of the bounds. */
export function lsmProblem(file: TikvFile, problem: string | undefined): string | undefined {
  if (![...CODECS, ...NO_CODECS].includes(file[BOTTOMMOST] ?? "lz4"))
    return `${BOTTOMMOST} must be "lz4" or "disable"`;
  const codecs = file["rocksdb.defaultcf.compression-per-level"];
  if (problem !== undefined || codecs === undefined) return problem;
  const first = codecs.findIndex((codec) => codec !== "no");
  const isKnown = codecs.every((codec, level) =>
    first < 0 || level < first ? codec === "no" : CODECS.includes(codec),
  );
  if (codecs.length === LEVELS && isKnown) return undefined;
  return `rocksdb.defaultcf.compression-per-level must list ${LEVELS} values, each "no" or "lz4", with no "no" after an "lz4"`;
}

/** Level 1 holds by default about what level 0 does when it is merged into it. */
export function lsmSettings(file: TikvFile, lsm: LsmConfig, memtableBytes: number): LsmConfig {
  const codecs = file["rocksdb.defaultcf.compression-per-level"];
  const levelBytes =
    file["rocksdb.defaultcf.max-bytes-for-level-base"] ?? lsm.levelZeroTables * memtableBytes;
  const compressFrom = codecs === undefined ? lsm.compressFrom : fromLevel(codecs);
  return {
    ...lsm,
    // Level 0 is what flushes write.
    table: { ...lsm.table, compression: compressFrom === 0 ? "lz4" : "none" },
    levelBytes,
    debtBytes: levelBytes,
    compressFrom,
    compressesLast: !NO_CODECS.includes(file[BOTTOMMOST] ?? codecs?.at(-1) ?? "lz4"),
  };
}

function fromLevel(codecs: readonly string[]): number {
  const first = codecs.findIndex((codec) => codec !== "no");
  return first < 0 ? LEVELS : first;
}
