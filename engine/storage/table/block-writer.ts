/** Compresses and seals the blocks of one table, and appends them to its output. */
import { EMPTY_BYTES } from "../../base/bytes.ts";
import type { Xxh32 } from "../../base/xxhash.ts";
import type { BlockBuilder } from "./block.ts";
import { Lz4Compressor } from "./lz4.ts";
import { OutputBuffer } from "./output-buffer.ts";
import { compressBlock, isCompressedBlock, SEAL_BYTES, seal, sealBound } from "./seal.ts";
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
  private readonly seed: number;
  private readonly compression: BlockCompression;
  private readonly buffers: BlockBuffers;

  constructor(seed: number, compression: BlockCompression, buffers: BlockBuffers) {
    this.seed = seed;
    this.compression = compression;
    this.buffers = buffers;
  }

  get isCompressible(): boolean {
    return this.compression.isCompressible;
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
    return this.seal(size, false);
  }

  /** Appends the data block `sealed` of another table, which has `size` bytes uncompressed. */
  copy(sealed: Uint8Array, size: number): number {
    const body = sealed.subarray(0, -SEAL_BYTES);
    if (!isCompressedBlock(sealed))
      return this.compression.tries(body.length) ? this.compress(body) : this.add(body);
    this.saved += size - body.length;
    return this.add(body, true);
  }

  /** Appends a block as it is. */
  add(body: Uint8Array, isCompressed: boolean = false): number {
    this.place(body);
    return this.seal(body.length, isCompressed);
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
    buffers.compressor ??= new Lz4Compressor();
    const size = compressBlock(buffers.compressor, block, output.bytes, output.filled);
    this.compression.record(block.length, size !== undefined);
    if (size === undefined || this.compression.isSampling) return this.add(block);
    this.saved += block.length - size;
    return this.seal(size, true);
  }

  private place(bytes: Uint8Array): void {
    const { output } = this.buffers;
    output.reserve(bytes.length + SEAL_BYTES);
    output.bytes.set(bytes, output.filled);
  }

  /** Seals the `size` bytes that lie behind the output. */
  private seal(size: number, isCompressed: boolean): number {
    const { bytes, filled } = this.buffers.output;
    seal(bytes, filled, filled + size, isCompressed, this.seed, this.end, this.buffers.xxh32);
    return this.advance(size + SEAL_BYTES);
  }

  private advance(size: number): number {
    this.buffers.output.filled += size;
    this.end += size;
    return size;
  }
}
