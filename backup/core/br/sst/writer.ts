/** Writes an SST file in memory as RocksDB's `SstFileWriter` does: format version 2, with zstd. */
import { assert } from "../../../../engine/base/assert.ts";
import { ByteWriter } from "../../../../engine/base/byte-writer.ts";
import { concatBytes, EMPTY_BYTES, Key, keyToBytes } from "../../../../engine/base/bytes.ts";
import { MAX_VARINT_BYTES, writeVarint } from "../../../../engine/base/varint.ts";
import { EntryBytes, orderAt, sharedBytes } from "../../../../engine/storage/table/entry-bytes.ts";
import type { Codecs } from "../ports.ts";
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

/** Each call of zstd has a fixed cost, which would be a third of the work on half this size. */
const BLOCK_BYTES = 64 << 10;
const RESTART_INTERVAL = 16;
const FORMAT_VERSION = 2;
const UNKNOWN_FAMILY = 2 ** 31 - 1;
/** The type and sequence number 0. */
const PUT_SUFFIX = Uint8Array.of(PUT_TYPE, 0, 0, 0, 0, 0, 0, 0);

export class SstWriter {
  count = 0;
  readonly #blockBytes: number;
  readonly #chunks: Uint8Array[] = [];
  readonly #data = new BlockBuilder(RESTART_INTERVAL, PUT_SUFFIX);
  readonly #index = new BlockBuilder(1, PUT_SUFFIX);
  readonly #zstd: Codecs["zstd"];
  readonly #ranges = new RangeIndex();
  /** Has the last key. */
  readonly #last = new EntryBytes();
  #size = 0;
  #keyBytes = 0;
  #valueBytes = 0;

  constructor({ zstd }: Codecs, blockBytes: number = BLOCK_BYTES) {
    this.#zstd = zstd;
    this.#blockBytes = blockBytes;
  }

  /** Borrows `entry`. */
  add(entry: EntryBytes): void {
    const last = this.#last;
    const shared = sharedBytes(last, entry);
    assert(this.count === 0 || orderAt(last, entry, shared) < 0, "the keys of an SST file ascend");
    last.copyKey(entry, shared);
    this.#data.add(entry, shared);
    this.#ranges.add(entry);
    this.count += 1;
    this.#keyBytes += last.keyEnd + PUT_SUFFIX.length;
    this.#valueBytes += entry.valueEnd - entry.valueStart;
    if (this.#data.size >= this.#blockBytes) this.#endDataBlock();
  }

  /** `more` describes the content in the terms of TiKV. */
  finish(more: Properties = {}): Uint8Array {
    assert(this.count > 0, "RocksDB refuses an SST file without entries");
    if (this.#data.count > 0) this.#endDataBlock();
    const [dataBytes, blocks] = [this.#size, this.#index.count];
    const index = this.#append(Codec.none, this.#index.finish());
    const metaindex = new BlockBuilder(1);
    const properties = this.#properties(dataBytes, blocks, {
      ...this.#ranges.finish(this.#last),
      ...more,
    });
    metaindex.addNamed(PROPERTIES, this.#append(Codec.none, properties));
    const footer = new Uint8Array(FOOTER_BYTES);
    footer[0] = CRC32C_TYPE;
    footer.set(concatBytes([this.#append(Codec.none, metaindex.finish()), index]), 1);
    writeFixed32(FORMAT_VERSION, footer, VERSION_OFFSET);
    footer.set(MAGIC, FOOTER_BYTES - MAGIC.length);
    return concatBytes([...this.#chunks, footer]);
  }

  #endDataBlock(): void {
    const plain = this.#data.finish();
    const packed = this.#zstd(plain);
    const handle =
      packed.length < plain.length - (plain.length >> 3)
        ? this.#append(Codec.zstd, varints(plain.length), packed)
        : this.#append(Codec.none, plain);
    this.#index.addNamed(this.#last.key, handle);
  }

  /** Appends the block that consists of `parts`, and returns its handle. */
  #append(codec: number, ...parts: readonly Uint8Array[]): Uint8Array {
    const sealed = concatBytes([...parts, new Uint8Array(TRAILER_BYTES)]);
    const size = sealed.length - TRAILER_BYTES;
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
      ["compression", keyToBytes(Key("ZSTD"))],
      ["data.size", varints(dataBytes)],
      ["external_sst_file.global_seqno", new Uint8Array(8)],
      ["external_sst_file.version", Uint8Array.of(2, 0, 0, 0)],
      ["index.size", varints(this.#size - dataBytes)],
      ["num.data.blocks", varints(blocks)],
      ["num.entries", varints(this.count)],
      ["raw.key.size", varints(this.#keyBytes)],
      ["raw.value.size", varints(this.#valueBytes)],
    ];
    const block = new BlockBuilder(1);
    for (const [name, value] of sorted) block.addNamed(`rocksdb.${name}`, value);
    for (const name of Object.keys(ofTikv).sort()) block.addNamed(name, ofTikv[name]!);
    return block.finish();
  }
}

function varints(...values: readonly number[]): Uint8Array {
  const bytes = new Uint8Array(values.length * MAX_VARINT_BYTES);
  const end = values.reduce((at, value) => writeVarint(value, bytes, at), 0);
  return bytes.subarray(0, end);
}

class BlockBuilder {
  count = 0;
  readonly #interval: number;
  readonly #suffix: Uint8Array;
  readonly #out = new ByteWriter();
  #restarts: number[] = [];

  /** `suffix` follows each key. */
  constructor(restartInterval: number, suffix: Uint8Array = EMPTY_BYTES) {
    this.#interval = restartInterval;
    this.#suffix = suffix;
  }

  get size(): number {
    return this.#out.length;
  }

  /** The key has `common` bytes in common with the previous one. */
  add({ keys, keyStart, keyEnd, values, valueStart, valueEnd }: EntryBytes, common: number): void {
    const out = this.#out;
    const isRestart = this.count++ % this.#interval === 0;
    if (isRestart) this.#restarts.push(out.length);
    const shared = isRestart ? 0 : common;
    let at = out.reserve(3 * MAX_VARINT_BYTES);
    at = writeVarint(shared, out.bytes, at);
    at = writeVarint(keyEnd - keyStart - shared + this.#suffix.length, out.bytes, at);
    out.length = writeVarint(valueEnd - valueStart, out.bytes, at);
    out.copy(keys, keyStart + shared, keyEnd);
    out.copy(this.#suffix);
    out.copy(values, valueStart, valueEnd);
  }

  addNamed(key: string, value: Uint8Array): void {
    this.add(new EntryBytes().set(key as Key, value), 0);
  }

  /** The block, which is valid until the next `add`. The builder is empty again. */
  finish(): Uint8Array {
    const out = this.#out;
    for (const word of [...this.#restarts, this.#restarts.length]) {
      const at = out.reserve(4);
      out.view.setUint32(at, word, true);
    }
    const block = out.bytes.subarray(0, out.length);
    [out.length, this.count, this.#restarts] = [0, 0, []];
    return block;
  }
}
