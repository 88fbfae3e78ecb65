/**
 * Every decision about the compression of tables: which levels have it, which blocks are tried, and
 * which tables are rewritten for it (docs/design/regions.md#bulk-data).
 */
import type { TableMeta, TableOptions } from "./types.ts";

export interface CompressionConfig {
  readonly table: TableOptions;
  /** Tables of this level and those below are compressed; 7 for none. */
  readonly compressFrom: number;
  /** Whether the tables of the last level are compressed, whatever `compressFrom` says. */
  readonly compressesLast: boolean;
}

export const firstCompressedLevel = (
  { compressFrom, compressesLast }: CompressionConfig,
  lastLevel: number,
): number => (compressesLast ? Math.min(compressFrom, lastLevel) : compressFrom);

/** The table options for a level. Only long-lived data is worth compressing. */
export const optionsAt = (
  { table, compressFrom }: CompressionConfig,
  level: number,
): TableOptions => (level < compressFrom ? table : { ...table, compression: "lz4" });

/** Whether a rewrite with these options would shrink the table. Never true of its result. */
export const needsCompression = ({ summary }: TableMeta, { compression }: TableOptions): boolean =>
  summary?.isCompressible === true && compression !== "none";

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
  readonly #isOn: boolean;
  readonly #small = { blocks: 0, bytes: 0, tried: 0, shrunk: 0, failuresInRow: 0 };
  readonly #large = { bytes: 0, shrinkingBytes: 0, assumed: 0 };

  constructor({ compression }: TableOptions, hasSummary: boolean) {
    this.#isOn = compression !== "none";
    this.isSampling = !this.#isOn && hasSummary;
  }

  get isCompressible(): boolean {
    const { bytes, tried, shrunk } = this.#small;
    const shrinkingBytes = this.#large.shrinkingBytes + (bytes * shrunk) / Math.max(1, tried);
    return this.isSampling && shrinkingBytes > COMPRESSIBLE_FRACTION * (bytes + this.#large.bytes);
  }

  /** Whether the next block, which has `size` bytes, is tried. If so, `record` must follow. */
  tries(size: number): boolean {
    if (size >= LARGE_BLOCK_BYTES) return this.isSampling ? this.#samplesLarge(size) : this.#isOn;
    const small = this.#small;
    const block = small.blocks++;
    small.bytes += size;
    if (this.#isOn) return small.failuresInRow < FAILED_BLOCKS || block % RETRY_BLOCKS === 0;
    const lacksSample = small.tried === 0 && small.bytes >= SAMPLED_TABLE_BYTES;
    return this.isSampling && (lacksSample || block % SAMPLE_BLOCKS === FIRST_SAMPLE);
  }

  record(size: number, hasShrunk: boolean): void {
    if (size < LARGE_BLOCK_BYTES) {
      const small = this.#small;
      small.tried += 1;
      if (hasShrunk) small.shrunk += 1;
      small.failuresInRow = hasShrunk ? 0 : small.failuresInRow + 1;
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
