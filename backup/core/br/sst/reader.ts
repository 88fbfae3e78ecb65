/**
 * Reads an SST file block by block. Whatever is damaged, or uses a feature that TiKV's backups
 * do not, throws a `BrError` that names the file and the cause.
 */
import { EMPTY_KEY, equalBytes, type Key, keyFromBytes } from "../../../../engine/base/bytes.ts";
import { readVarint } from "../../../../engine/base/varint.ts";
import { DATA_LOSS, INVALID_ARGUMENT } from "../../../../engine/protocol/status.ts";
import { lz4Decompress } from "../../../../engine/storage/table/lz4.ts";
import { BrError, type Codecs } from "../ports.ts";
import { BlockCursor, SstCursor } from "./cursors.ts";
import {
  blockChecksum,
  BYTEWISE_COMPARATOR,
  Codec,
  CRC32C_TYPE,
  FOOTER_BYTES,
  type Handle,
  MAGIC,
  PROPERTIES,
  readFixed32,
  TRAILER_BYTES,
  VERSION_OFFSET,
} from "./format.ts";

const [OLDEST_VERSION, NEWEST_VERSION] = [2, 5];
const MAX_BLOCK_BYTES = 64 << 20;
const CHECKSUM_NAMES = ["none", "CRC-32C", "xxHash", "xxHash64", "XXH3"];
const CODEC_NAMES = ["none", "Snappy", "zlib", "bzip2", "LZ4", "LZ4HC", "Xpress", "zstd"];
const CODECS: readonly number[] = Object.values(Codec);
/** Binary search and hash search have the same index block. */
const LAST_PLAIN_INDEX_TYPE = 1;
const UNSUPPORTED_BLOCKS: ReadonlyMap<string, string> = new Map([
  ["rocksdb.range_del", "range deletions"],
  ["rocksdb.compression_dict", "a compression dictionary"],
]);

export interface SstSource {
  readonly size: number;
  /** The range lies within the file. Its bytes do not change afterwards. */
  read(offset: number, length: number): Promise<Uint8Array>;
}

export const sourceOf = (bytes: Uint8Array): SstSource => ({
  size: bytes.length,
  read: (offset, length) => Promise.resolve(bytes.subarray(offset, offset + length)),
});

interface DataBlock extends Handle {
  /** No key of the block is above it. */
  readonly limit: Key;
}

export class SstReader {
  readonly name: string;
  blocks: readonly DataBlock[] = [];
  readonly #source: SstSource;
  readonly #codecs: Codecs;

  private constructor(name: string, source: SstSource, codecs: Codecs) {
    this.name = name;
    this.#source = source;
    this.#codecs = codecs;
  }

  /** Checks all but the data blocks. */
  static async open(name: string, source: SstSource, codecs: Codecs): Promise<SstReader> {
    const reader = new SstReader(name, source, codecs);
    const [metaindex, index] = await reader.#readFooter();
    const properties = await reader.#readProperties(metaindex);
    const isDelta = properties.get("rocksdb.index.value.is.delta.encoded")?.[0] === 1;
    reader.blocks = await reader.#readIndex(index, isDelta);
    return reader;
  }

  /** A block as it is stored, with its trailer. Checks its checksum and its codec. */
  async read({ offset, size }: Handle): Promise<Uint8Array> {
    if (size < 0 || offset + size + TRAILER_BYTES > this.#source.size - FOOTER_BYTES) {
      this.damaged(`the block at byte ${offset} lies outside the file`);
    }
    if (size > MAX_BLOCK_BYTES) this.unsupported(`a block of ${size} bytes`);
    const bytes = await this.#source.read(offset, size + TRAILER_BYTES);
    if (blockChecksum(bytes, { offset: 0, size }) !== readFixed32(bytes, size + 1)) {
      this.damaged(`the block at byte ${offset} has a wrong checksum`);
    }
    const codec = bytes[size]!;
    if (!CODECS.includes(codec)) this.unsupported(`compression ${CODEC_NAMES[codec] ?? codec}`);
    return bytes;
  }

  /** Over the entries from `start` on. */
  cursor(start: Key = EMPTY_KEY): SstCursor {
    const blocks = this.blocks.values().filter(({ limit }) => limit >= start);
    return new SstCursor(this, start, async () => {
      const { value: handle } = blocks.next();
      return handle && this.#open(handle);
    });
  }

  damaged(cause: string): never {
    throw new BrError(DATA_LOSS, `${this.name} is damaged: ${cause}`);
  }

  unsupported(feature: string): never {
    throw new BrError(INVALID_ARGUMENT, `${this.name} is not supported: it has ${feature}`);
  }

  async #readFooter(): Promise<readonly [metaindex: Handle, index: Handle]> {
    const length = Math.min(FOOTER_BYTES, this.#source.size);
    const footer = await this.#source.read(this.#source.size - length, length);
    if (footer.length < FOOTER_BYTES || !equalBytes(footer.subarray(-MAGIC.length), MAGIC)) {
      this.damaged("it does not end like an SST file (or the encryption key is wrong)");
    }
    const version = readFixed32(footer, VERSION_OFFSET);
    if (version < OLDEST_VERSION || version > NEWEST_VERSION) {
      this.unsupported(`format version ${version}, not ${OLDEST_VERSION} to ${NEWEST_VERSION}`);
    }
    const type = footer[0]!;
    if (type !== CRC32C_TYPE) {
      this.unsupported(`checksum type ${CHECKSUM_NAMES[type] ?? type}, not CRC-32C`);
    }
    const handles = this.#fields(footer.subarray(1, VERSION_OFFSET), "the footer");
    return [handles.handle(), handles.handle()];
  }

  async #readProperties(metaindex: Handle): Promise<ReadonlyMap<string, Uint8Array>> {
    const blocks = await this.#readMap(metaindex);
    for (const [name, feature] of UNSUPPORTED_BLOCKS)
      if (blocks.has(name)) this.unsupported(feature);
    const handle = blocks.get(PROPERTIES) ?? this.damaged("it has no properties");
    const properties = await this.#readMap(this.#fields(handle, "the metaindex").handle());
    const comparator = properties.get("rocksdb.comparator");
    if (comparator !== undefined && keyFromBytes(comparator) !== BYTEWISE_COMPARATOR) {
      this.unsupported("a comparator other than the bytewise one");
    }
    const indexType = properties.get("rocksdb.block.based.table.index.type")?.[0] ?? 0;
    if (indexType > LAST_PLAIN_INDEX_TYPE) this.unsupported(`index type ${indexType}`);
    return properties;
  }

  async #readMap(handle: Handle): Promise<ReadonlyMap<string, Uint8Array>> {
    const map = new Map<string, Uint8Array>();
    for (const block = await this.#open(handle); block.next();) map.set(block.key, block.value());
    return map;
  }

  async #readIndex(index: Handle, isDelta: boolean): Promise<readonly DataBlock[]> {
    const blocks: DataBlock[] = [];
    for (const block = await this.#open(index); block.next(!isDelta);) {
      const last = blocks.at(-1);
      const expected = last === undefined ? 0 : last.offset + last.size + TRAILER_BYTES;
      const { offset, size } =
        isDelta && block.shared > 0
          ? { offset: expected, size: last!.size + block.signedVarint() }
          : block.handle();
      if (offset < expected) block.fail();
      blocks.push({ offset, size, limit: block.key });
    }
    return blocks;
  }

  async #open(handle: Handle): Promise<BlockCursor> {
    const where = `the block at byte ${handle.offset}`;
    const plain =
      this.#decompress(await this.read(handle)) ?? this.damaged(`${where} cannot be decompressed`);
    if (plain.length < 4) this.damaged(`${where} is malformed`);
    const restarts = readFixed32(plain, plain.length - 4);
    if (restarts >= 2 ** 31) this.unsupported("a hash index in its data blocks");
    const end = plain.length - 4 * (restarts + 1);
    if (end < 0) this.damaged(`${where} is malformed`);
    return this.#fields(plain.subarray(0, end), where);
  }

  #decompress(block: Uint8Array): Uint8Array | undefined {
    const size = block.length - TRAILER_BYTES;
    const [stored, codec] = [block.subarray(0, size), block[size]];
    if (codec === Codec.none) return stored;
    // Snappy has this varint too, as a part of its own format.
    const length = readVarint(stored, 0);
    if (!length.ok) return undefined;
    if (length.value > MAX_BLOCK_BYTES) this.unsupported(`a block of ${length.value} bytes`);
    if (codec === Codec.lz4 || codec === Codec.lz4hc) {
      const plain = new Uint8Array(length.value);
      return lz4Decompress(stored, length.next, size, plain) ? plain : undefined;
    }
    const plain =
      codec === Codec.snappy
        ? this.#codecs.unsnappy(stored)
        : this.#codecs.unzstd(stored.subarray(length.next), length.value);
    return plain?.length === length.value ? plain : undefined;
  }

  #fields(bytes: Uint8Array, where: string): BlockCursor {
    return new BlockCursor(bytes, () => this.damaged(`${where} is malformed`));
  }
}
