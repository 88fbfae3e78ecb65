/**
 * Every decision about the compression of tables: which levels have which codec, how large their
 * blocks are, which blocks are tried, and which tables are rewritten for it
 * (docs/design/storage.md#compression).
 */
import { ZSTD_MOST_BYTES } from "zstd-sync";
import type { Codec, TableLayout, TableMeta, TableOptions } from "./types.ts";

export interface CompressionConfig {
  readonly table: TableLayout;
  /** The codec of each level. */
  readonly codecs: readonly Codec[];
}

export const optionsAt = ({ table, codecs }: CompressionConfig, level: number): TableOptions => ({
  ...table,
  compression: codecs[level]!,
  lastCompression: codecs.at(-1)!,
});

/** The codecs of a cluster in which a node may be unable to read zstd. */
export const withoutZstd = (codecs: readonly Codec[]): readonly Codec[] =>
  codecs.map((codec) => (codec === "zstd" ? "lz4" : codec));

/** Whether a rewrite with this codec may shrink the table. Never true of its result. */
export const needsCompression = ({ summary, hasTriedZstd }: TableMeta, codec: Codec): boolean =>
  codec !== "none" && (summary?.isCompressible === true || (codec === "zstd" && !hasTriedZstd));

/** The size at which blocks are closed while they shrink. */
export function fullBlockBytes(options: TableOptions): number {
  const { blockBytes, zstdBlockBytes = 0, compression } = options;
  return compression === "zstd" ? Math.max(blockBytes, zstdBlockBytes) : blockBytes;
}

/** So many entries give zstd most of what it can find, and make a miss dear enough. */
const ENOUGH_ENTRIES = 24;
/** Other blocks say nothing about one of this size, and a failed attempt costs little per byte. */
const LARGE_BLOCK_BYTES = 16 << 10;
/** After so many blocks in a row that do not shrink, only every `RETRY_BLOCKS`th is tried. */
const [FAILED_BLOCKS, RETRY_BLOCKS] = [4, 16];
/** A table without compression tries one small block in so many, beginning with this one. */
const [SAMPLE_BLOCKS, FIRST_SAMPLE] = [64, 8];
/** A table of this size has a sample, however few its blocks. A smaller one can save little. */
const SAMPLED_TABLE_BYTES = 16 << 10;
/** After a large sample that shrinks, so many large blocks are assumed to shrink too. */
const ASSUMED_BLOCKS = 15;
/** A table is compressible if more than this fraction of its bytes is in blocks that shrink. */
const COMPRESSIBLE_FRACTION = 1 / 4;

/** Chooses the data blocks of one table that are given to the compressor. */
export class BlockCompression {
  /** Blocks are stored as they are. Some are tried, to find out whether they would shrink. */
  readonly isSampling: boolean;
  /** The full size of the next block. Only blocks that shrink are worth a large size. */
  blockBytes: number;
  readonly #options: TableOptions;
  readonly #isOn: boolean;
  /** Samples use the codec of the last level. */
  readonly #codec: "lz4" | "zstd";
  readonly #largeBytes: number;
  readonly #small = { blocks: 0, bytes: 0, tried: 0, shrunk: 0, failuresInRow: 0 };
  readonly #large = { bytes: 0, shrinkingBytes: 0, assumed: 0 };

  constructor(options: TableOptions, hasSummary: boolean) {
    const { compression, lastCompression } = options;
    this.#options = options;
    this.#isOn = compression !== "none";
    this.isSampling = !this.#isOn && hasSummary;
    this.#codec = (this.#isOn ? compression : lastCompression) === "zstd" ? "zstd" : "lz4";
    this.blockBytes = fullBlockBytes(options);
    this.#largeBytes = LARGE_BLOCK_BYTES + (compression === "zstd" ? this.blockBytes : 0);
  }

  get isCompressible(): boolean {
    const { bytes, tried, shrunk } = this.#small;
    const shrinkingBytes = this.#large.shrinkingBytes + (bytes * shrunk) / Math.max(1, tried);
    return this.isSampling && shrinkingBytes > COMPRESSIBLE_FRACTION * (bytes + this.#large.bytes);
  }

  get triesZstd(): boolean {
    return this.#codec === "zstd" && (this.#isOn || this.isSampling);
  }

  /** Whether a block is complete. One of short entries takes only half of zstd's size. */
  isFull(size: number, entries: number): boolean {
    if (size < this.#options.blockBytes) return false;
    return size >= (entries < ENOUGH_ENTRIES ? this.blockBytes : this.blockBytes / 2);
  }

  /** Whether a block that another table has compressed with this codec may stay as it is. */
  accepts(codec: Codec): boolean {
    return codec === this.#options.compression || codec === this.#options.lastCompression;
  }

  codecFor(size: number): "lz4" | "zstd" {
    return size > ZSTD_MOST_BYTES ? "lz4" : this.#codec;
  }

  /** Whether the next block, which has `size` bytes, is tried. If so, `record` must follow. */
  tries(size: number): boolean {
    if (size >= this.#largeBytes) return this.isSampling ? this.#samplesLarge(size) : this.#isOn;
    const small = this.#small;
    const block = small.blocks++;
    small.bytes += size;
    if (this.#isOn) return small.failuresInRow < FAILED_BLOCKS || block % RETRY_BLOCKS === 0;
    const lacksSample = small.tried === 0 && small.bytes >= SAMPLED_TABLE_BYTES;
    return this.isSampling && (lacksSample || block % SAMPLE_BLOCKS === FIRST_SAMPLE);
  }

  record(size: number, hasShrunk: boolean): void {
    if (size < this.#largeBytes) {
      const small = this.#small;
      small.tried += 1;
      if (hasShrunk) small.shrunk += 1;
      small.failuresInRow = hasShrunk ? 0 : small.failuresInRow + 1;
      const isFailing = small.failuresInRow >= FAILED_BLOCKS;
      this.blockBytes = isFailing ? this.#options.blockBytes : fullBlockBytes(this.#options);
    } else if (hasShrunk) {
      this.#large.shrinkingBytes += size;
      this.#large.assumed = ASSUMED_BLOCKS;
    }
  }

  #samplesLarge(size: number): boolean {
    const large = this.#large;
    large.bytes += size;
    if (large.assumed === 0) return true;
    large.assumed -= 1;
    large.shrinkingBytes += size;
    return false;
  }
}
