/** Writes an SST file in memory as RocksDB's `SstFileWriter` does: format version 2, with LZ4. */
import { assert } from "../../../../engine/base/assert.ts";
import {
  concatBytes,
  EMPTY_KEY,
  Key,
  keyToBytes,
  writeKey,
} from "../../../../engine/base/bytes.ts";
import { MAX_VARINT_BYTES, writeVarint } from "../../../../engine/base/varint.ts";
import { lz4Bound, Lz4Compressor } from "../../../../engine/storage/table/lz4.ts";
import {
  blockChecksum,
  BYTEWISE_COMPARATOR,
  Codec,
  CRC32C_TYPE,
  FOOTER_BYTES,
  MAGIC,
  PROPERTIES,
  PUT_TYPE,
  TRAILER_BYTES,
  VERSION_OFFSET,
  writeFixed32,
} from "./format.ts";
import { type Properties, RangeIndex } from "./properties.ts";

const BLOCK_BYTES = 32 << 10;
const RESTART_INTERVAL = 16;
const FORMAT_VERSION = 2;
const UNKNOWN_FAMILY = 2 ** 31 - 1;
/** The type and sequence number 0. */
const PUT_SUFFIX = String.fromCharCode(PUT_TYPE).padEnd(8, "\0");

export class SstWriter {
  count = 0;
  readonly #blockBytes: number;
  readonly #chunks: Uint8Array[] = [];
  readonly #data = new BlockBuilder(RESTART_INTERVAL);
  readonly #index = new BlockBuilder(1);
  readonly #compressor = new Lz4Compressor();
  readonly #ranges = new RangeIndex();
  #lastKey = EMPTY_KEY;
  #size = 0;
  #keyBytes = 0;
  #valueBytes = 0;

  constructor(blockBytes: number = BLOCK_BYTES) {
    this.#blockBytes = blockBytes;
  }

  /** Borrows `value`. */
  add(key: Key, value: Uint8Array): void {
    assert(this.count === 0 || key > this.#lastKey, "the keys of an SST file ascend");
    this.#lastKey = key;
    this.#data.add(key + PUT_SUFFIX, value);
    this.#ranges.add(key, value.length);
    this.count += 1;
    this.#keyBytes += key.length + PUT_SUFFIX.length;
    this.#valueBytes += value.length;
    if (this.#data.size >= this.#blockBytes) this.#endDataBlock();
  }

  /** `more` describes the content in the terms of TiKV. */
  finish(more: Properties = {}): Uint8Array {
    assert(this.count > 0, "RocksDB refuses an SST file without entries");
    if (this.#data.count > 0) this.#endDataBlock();
    const [dataBytes, blocks] = [this.#size, this.#index.count];
    const index = this.#append(this.#index.finish(), Codec.none);
    const metaindex = new BlockBuilder(1);
    const properties = this.#properties(dataBytes, blocks, { ...this.#ranges.finish(), ...more });
    metaindex.add(PROPERTIES, this.#append(properties, Codec.none));
    const footer = new Uint8Array(FOOTER_BYTES);
    footer[0] = CRC32C_TYPE;
    footer.set(concatBytes([this.#append(metaindex.finish(), Codec.none), index]), 1);
    writeFixed32(FORMAT_VERSION, footer, VERSION_OFFSET);
    footer.set(MAGIC, FOOTER_BYTES - MAGIC.length);
    return concatBytes([...this.#chunks, footer]);
  }

  #endDataBlock(): void {
    const plain = this.#data.finish();
    const packed = new Uint8Array(MAX_VARINT_BYTES + lz4Bound(plain.length));
    const start = writeVarint(plain.length, packed, 0);
    const size = start + this.#compressor.compress(plain, packed.subarray(start));
    const handle =
      size < plain.length - (plain.length >> 3)
        ? this.#append(packed.subarray(0, size), Codec.lz4)
        : this.#append(plain, Codec.none);
    this.#index.add(this.#lastKey + PUT_SUFFIX, handle);
  }

  /** Returns the block's handle. */
  #append(block: Uint8Array, codec: number): Uint8Array {
    const size = block.length;
    const sealed = new Uint8Array(size + TRAILER_BYTES);
    sealed.set(block);
    sealed[size] = codec;
    writeFixed32(blockChecksum(sealed, { offset: 0, size }), sealed, size + 1);
    this.#chunks.push(sealed);
    const handle = varints(this.#size, size);
    this.#size += sealed.length;
    return handle;
  }

  #properties(dataBytes: number, blocks: number, ofTikv: Properties): Uint8Array {
    const sorted: readonly (readonly [string, Uint8Array])[] = [
      ["block.based.table.index.type", new Uint8Array(4)],
      ["column.family.id", varints(UNKNOWN_FAMILY)],
      ["comparator", keyToBytes(Key(BYTEWISE_COMPARATOR))],
      ["compression", keyToBytes(Key("LZ4"))],
      ["data.size", varints(dataBytes)],
      ["external_sst_file.global_seqno", new Uint8Array(8)],
      ["external_sst_file.version", Uint8Array.of(2, 0, 0, 0)],
      ["index.size", varints(this.#size - dataBytes)],
      ["num.data.blocks", varints(blocks)],
      ["num.entries", varints(this.count)],
      ["raw.key.size", varints(this.#keyBytes)],
      ["raw.value.size", varints(this.#valueBytes)],
    ];
    const block = new BlockBuilder(sorted.length);
    for (const [name, value] of sorted) block.add(`rocksdb.${name}`, value);
    for (const name of Object.keys(ofTikv).sort()) block.add(name, ofTikv[name]!);
    return block.finish();
  }
}

function varints(...values: readonly number[]): Uint8Array {
  const bytes = new Uint8Array(values.length * MAX_VARINT_BYTES);
  const end = values.reduce((at, value) => writeVarint(value, bytes, at), 0);
  return bytes.subarray(0, end);
}

class BlockBuilder {
  size = 0;
  count = 0;
  readonly #interval: number;
  #bytes = new Uint8Array(1024);
  #restarts: number[] = [];
  #lastKey = "";

  constructor(restartInterval: number) {
    this.#interval = restartInterval;
  }

  add(key: string, value: Uint8Array): void {
    const last = this.#lastKey;
    let shared = 0;
    if (this.count % this.#interval === 0) this.#restarts.push(this.size);
    else
      while (shared < last.length && last.charCodeAt(shared) === key.charCodeAt(shared)) shared++;
    const bytes = this.#reserve(3 * MAX_VARINT_BYTES + key.length + value.length);
    let at = writeVarint(shared, bytes, this.size);
    at = writeVarint(key.length - shared, bytes, at);
    at = writeVarint(value.length, bytes, at);
    at = writeKey(key.slice(shared) as Key, bytes, at);
    bytes.set(value, at);
    this.size = at + value.length;
    this.count += 1;
    this.#lastKey = key;
  }

  /** The block, which is valid until the next `add`. The builder is empty again. */
  finish(): Uint8Array {
    const words = [...this.#restarts, this.#restarts.length];
    const bytes = this.#reserve(4 * words.length);
    for (const [i, word] of words.entries()) writeFixed32(word, bytes, this.size + 4 * i);
    const block = bytes.subarray(0, this.size + 4 * words.length);
    [this.size, this.count, this.#restarts] = [0, 0, []];
    return block;
  }

  #reserve(more: number): Uint8Array {
    if (this.size + more > this.#bytes.length) {
      const larger = new Uint8Array(2 * (this.size + more));
      larger.set(this.#bytes.subarray(0, this.size));
      this.#bytes = larger;
    }
    return this.#bytes;
  }
}
