/** Moves through the entries of an SST file without a string or an object for each. */
import type { Key } from "../../../../engine/base/bytes.ts";
import { RangeCopier } from "../../../../engine/base/range-copier.ts";
import { readVarint } from "../../../../engine/base/varint.ts";
import {
  compareKeys,
  EntryBytes,
  orderAt,
  sharedBytes,
} from "../../../../engine/storage/table/entry-bytes.ts";
import { type Handle, KEY_SUFFIX_BYTES, PUT_TYPE } from "./format.ts";

/** Both throw an error that names the file. */
interface Refusals {
  damaged(cause: string): never;
  unsupported(feature: string): never;
}

/** Over the data blocks. Callers loop while `next() || (await nextBlock())`. */
export class SstCursor {
  /** Its value is a range of the file or of a block, and does not change afterwards. */
  readonly entry: EntryBytes = new EntryBytes();
  readonly #file: Refusals;
  readonly #openNext: () => Promise<BlockCursor | undefined>;
  #block: BlockCursor | undefined = undefined;
  /** Undefined once an entry has reached it. */
  #start: EntryBytes | undefined;
  #isFirst = true;

  constructor(file: Refusals, start: Key, openNext: () => Promise<BlockCursor | undefined>) {
    this.#file = file;
    this.#start = new EntryBytes().setKey(start);
    this.#openNext = openNext;
  }

  /** Moves to the next entry. False if that needs another block. */
  next(): boolean {
    const { entry } = this;
    const block = this.#block;
    while (block?.next() === true) {
      block.keyEnd -= KEY_SUFFIX_BYTES;
      if (block.keyEnd < 0) block.fail();
      const type = block.keys[block.keyEnd]!;
      if (type !== PUT_TYPE) this.#file.unsupported(`an entry of type ${type}, which is not a put`);
      const shared = sharedBytes(entry, block);
      if (!this.#isFirst && orderAt(entry, block, shared) >= 0)
        this.#file.damaged("its keys do not ascend");
      this.#isFirst = false;
      entry.copyKey(block, shared);
      entry.values = block.values;
      entry.valueStart = block.at;
      entry.valueEnd = block.at += block.valueLength;
      if (this.#start !== undefined && compareKeys(entry, this.#start) < 0) continue;
      this.#start = undefined;
      return true;
    }
    return false;
  }

  /** After `next` has failed: moves to the next entry. False at the end of the file. */
  async nextBlock(): Promise<boolean> {
    while ((this.#block = await this.#openNext()) !== undefined) if (this.next()) return true;
    return false;
  }
}

/** Reads entries and varints in order. After `next`, the caller reads or passes the value. */
export class BlockCursor extends EntryBytes {
  readonly fail: () => never;
  /** The next byte of the block. */
  at = 0;
  shared = 0;
  valueLength = 0;
  readonly #copier = new RangeCopier();
  #keyLength = 0;

  constructor(bytes: Uint8Array, fail: () => never) {
    super();
    this.values = bytes;
    this.fail = fail;
  }

  next(hasValueLength = true): boolean {
    const { values: bytes } = this;
    if (this.at >= bytes.length) return false;
    const shared = (this.shared = this.#varint());
    const rest = this.#varint();
    this.valueLength = hasValueLength ? this.#varint() : 0;
    if (shared > this.#keyLength || this.at + rest + this.valueLength > bytes.length) this.fail();
    this.reserveKeys(shared + rest, shared);
    this.#copier.copy(bytes, this.at, (this.at += rest), this.keys, this.keyWords, shared);
    this.keyEnd = this.#keyLength = shared + rest;
    return true;
  }

  value(): Uint8Array {
    return this.values.subarray(this.at, (this.at += this.valueLength));
  }

  handle(): Handle {
    return { offset: this.#varint(), size: this.#varint() };
  }

  signedVarint(): number {
    const zigzag = this.#varint();
    return zigzag % 2 === 0 ? zigzag / 2 : -(zigzag + 1) / 2;
  }

  #varint(): number {
    const first = this.values[this.at] ?? 0x80;
    if (first < 0x80) {
      this.at += 1;
      return first;
    }
    const read = readVarint(this.values, this.at);
    if (!read.ok) return this.fail();
    this.at = read.next;
    return read.value;
  }
}
