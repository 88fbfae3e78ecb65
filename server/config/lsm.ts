/**
 * The settings of a store's LSM tree under TiKV's names. The tree treats its families alike, so
 * what TiKV sets for `defaultcf` counts for all of them.
 */
import type { LsmConfig } from "../../engine/storage/lsm/config.ts";
import { LEVELS } from "../../engine/storage/lsm/version.ts";
import type { Codec } from "../../engine/storage/table/types.ts";
import type { TikvFile } from "./tikv-schema.ts";

/** RocksDB's codecs, each with the nearest of ours. */
const CODECS: ReadonlyMap<string, Codec> = new Map([
  ["no", "none"],
  ["lz4", "lz4"],
  ["lz4hc", "lz4"],
  ["snappy", "lz4"],
  ["zstd", "zstd"],
  ["zstd-not-final", "zstd"],
  ["zlib", "zstd"],
  ["bz2", "zstd"],
  ["bzip2", "zstd"],
]);

const PER_LEVEL = "rocksdb.defaultcf.compression-per-level";
const BOTTOMMOST = "rocksdb.defaultcf.bottommost-level-compression";

export const nameOfCodec = (codec: Codec): string => (codec === "none" ? "no" : codec);

/** An error message, or undefined. `problem` is that of the bounds. */
export function lsmProblem(file: TikvFile, problem: string | undefined): string | undefined {
  const { [BOTTOMMOST]: last = "disable", [PER_LEVEL]: names } = file;
  if (last !== "disable" && !CODECS.has(last))
    return `${BOTTOMMOST} must be "zstd", "lz4", "no" or "disable"`;
  if (problem !== undefined || names === undefined) return problem;
  if (names.length === LEVELS && names.every((name) => CODECS.has(name))) return undefined;
  return `${PER_LEVEL} must list ${LEVELS} values, each "no", "lz4" or "zstd"`;
}

/** Level 1 holds by default about what level 0 does when it is merged into it. */
export function lsmSettings(file: TikvFile, lsm: LsmConfig, memtableBytes: number): LsmConfig {
  const levelBytes =
    file["rocksdb.defaultcf.max-bytes-for-level-base"] ?? lsm.levelZeroTables * memtableBytes;
  return {
    ...lsm,
    levelBytes,
    debtBytes: levelBytes,
    codecs: codecsOf(file, lsm.codecs),
  };
}

function codecsOf(file: TikvFile, defaults: readonly Codec[]): readonly Codec[] {
  const { [BOTTOMMOST]: lastName, [PER_LEVEL]: names } = file;
  if (names === undefined && lastName === undefined) return defaults;
  const last = lastName === undefined ? undefined : CODECS.get(lastName);
  if (names === undefined)
    return defaults.map((codec) => (codec === "none" ? codec : (last ?? "none")));
  const codecs = names.map((name) => CODECS.get(name)!);
  return last === undefined ? codecs : codecs.with(LEVELS - 1, last);
}
