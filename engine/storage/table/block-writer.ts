/** Compresses and seals the blocks of one table, and appends them to its output. */
import { EMPTY_BYTES } from "../../base/bytes.ts";
import type { Xxh32 } from "../../base/xxhash.ts";
import type { BlockBuilder } from "./block.ts";
import { Lz4Compressor } from "./lz4.ts";
import { OutputBuffer } from "./output-buffer.ts";
import { codecOf, compressByLz4, compressByZstd, SEAL_BYTES, seal, sealBound } from "./seal.ts";
import type { Codec } from "./types.ts";
import type { BlockCompression } from "./compression.ts";

/** The buffers that the successive tables of a job share. */
export class BlockBuffers {
  readonly output: OutputBuffer = new OutputBuffer();
  block: Uint8Array = EMPTY_BYTES;
  compressor: Lz4Compressor | undefined = undefined;
  /** The host's code for the checksums of blocks. */
  xxh32: Xxh32 | undefined = undefined;
}

export class BlockWriter {
  /** The size of the file so far, and the bytes that compression has saved. */
  end = 0;
  saved = 0;
  hasZstd = false;
  private readonly seed: number;
  private readonly compression: BlockCompression;
  private readonly buffers: BlockBuffers;

  constructor(seed: number, compression: BlockCompression, buffers: BlockBuffers) {
    this.seed = seed;
    this.compression = compression;
    this.buffers = buffers;
  }

  /** Finishes and appends a data block. Returns its size in the file, as the other methods do. */
  finish(builder: BlockBuilder): number {
    const { buffers } = this;
    const { size } = builder;
    if (this.compression.tries(size)) {
      if (buffers.block.length < size) buffers.block = new Uint8Array(2 * size);
      builder.finish(buffers.block, 0);
      return this.compress(buffers.block.subarray(0, size));
    }
    buffers.output.reserve(size + SEAL_BYTES);
    builder.finish(buffers.output.bytes, buffers.output.filled);
    return this.seal(size, "none");
  }

  /** Appends the data block `sealed` of another table, which is `block` once it is unsealed. */
  copy(sealed: Uint8Array, block: Uint8Array): number {
    const codec = codecOf(sealed);
    if (codec === "none" || !this.compression.accepts(codec))
      return this.compression.tries(block.length) ? this.compress(block) : this.add(block);
    const body = sealed.subarray(0, -SEAL_BYTES);
    this.saved += block.length - body.length;
    return this.add(body, codec);
  }

  /** Appends a block as it is. */
  add(body: Uint8Array, codec: Codec = "none"): number {
    this.place(body);
    return this.seal(body.length, codec);
  }

  /** Appends the footer, which has no trailer. */
  addFooter(footer: Uint8Array): void {
    this.place(footer);
    this.advance(footer.length);
  }

  private compress(block: Uint8Array): number {
    const { buffers } = this;
    const { output } = buffers;
    output.reserve(sealBound(block.length));
    const target = output.bytes.subarray(output.filled);
    const codec = this.compression.codecFor(block.length);
    const size =
      codec === "zstd"
        ? compressByZstd(block, target)
        : compressByLz4((buffers.compressor ??= new Lz4Compressor()), block, target);
    this.compression.record(block.length, size !== undefined);
    if (size === undefined || this.compression.isSampling) return this.add(block);
    this.saved += block.length - size;
    return this.seal(size, codec);
  }

  private place(bytes: Uint8Array): void {
    const { output } = this.buffers;
    output.reserve(bytes.length + SEAL_BYTES);
    output.bytes.set(bytes, output.filled);
  }

  /** Seals the `size` bytes that lie behind the output. */
  private seal(size: number, codec: Codec): number {
    this.hasZstd ||= codec === "zstd";
    const { bytes, filled } = this.buffers.output;
    seal(bytes, filled, filled + size, codec, this.seed, this.end, this.buffers.xxh32);
    return this.advance(size + SEAL_BYTES);
  }

  private advance(size: number): number {
    this.buffers.output.filled += size;
    this.end += size;
    return size;
  }
}
