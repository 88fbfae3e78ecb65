/** Writes a backup's data file (`format.ts`). Each entry is copied at once. */
import { concatBytes, EMPTY_BYTES, hex, Key, writeKey } from "../../base/bytes.ts";
import type { KeyRange } from "../../base/range.ts";
import { MAX_VARINT_BYTES, writeVarint } from "../../base/varint.ts";
import { lz4Bound, Lz4Compressor } from "../table/lz4.ts";
import {
  COMPRESSED_MAGIC,
  copyBytes,
  DELETE,
  type Digest,
  DIGEST_BYTES,
  EntryCounter,
  type EntryCounts,
  EXPIRING_PUT,
  type FileInfo,
  PLAIN_MAGIC,
  PUT,
} from "./format.ts";

/** A chunk has at most this size, or a single entry. */
const CHUNK_BYTES = 64 << 10;
/** After a chunk that does not shrink, 3, then 15, then this many are not tried. */
const MAX_SKIPPED_CHUNKS = 63;

export class DataFileWriter {
  /** The size of the entries before compression. */
  bytes = 0;
  readonly #isCompressed: boolean;
  readonly #counter = new EntryCounter();
  readonly #buffers: Uint8Array[] = [];
  #chunk: Uint8Array = EMPTY_BYTES;
  #at = 0;
  #compressor: Lz4Compressor | undefined;
  #block: Uint8Array = EMPTY_BYTES;
  #skipped = 0;
  #toSkip: number;
  readonly #expectedBytes: number;

  /**
   * Releases before 0.6.0 cannot read a compressed file. Its first `storedChunks` are not tried.
   */
  constructor(isCompressed: boolean = false, storedChunks: number = 0, expectedBytes: number = 0) {
    this.#isCompressed = isCompressed;
    this.#toSkip = storedChunks;
    this.#expectedBytes = expectedBytes;
  }

  get hasExpiring(): boolean {
    return this.#counter.expiring > 0;
  }

  /** A delete has no value. */
  add(entry: {
    readonly key: Key;
    readonly value: Uint8Array | undefined;
    readonly expiresAt: number;
  }): void {
    const { key, value, expiresAt } = entry;
    const size = value?.length ?? 0;
    const at = this.#beginEntry(key.length, size);
    this.#endEntry(writeKey(key, this.#chunk, at), key.length, value, 0, size, expiresAt);
  }

  /** As `add`, with the key and the value as ranges of buffers. A delete has no `values`. */
  // oxlint-disable-next-line max-params -- runs for each entry, so it takes no object
  addBytes(
    keys: Uint8Array,
    keyStart: number,
    keyEnd: number,
    values: Uint8Array | undefined,
    valueStart: number,
    valueEnd: number,
    expiresAt: number,
  ): void {
    const length = keyEnd - keyStart;
    const start = this.#beginEntry(length, values === undefined ? 0 : valueEnd - valueStart);
    const at = copyBytes(keys, keyStart, keyEnd, this.#chunk, start);
    this.#endEntry(at, length, values, valueStart, valueEnd, expiresAt);
  }

  finish(
    name: string,
    id: string,
    range: KeyRange,
    digest: Digest,
  ): { readonly info: FileInfo; readonly bytes: Uint8Array } {
    const { bytes, counts } = this.finishWithoutDigest(id, range);
    const { start, end } = range;
    const sha256 = writeDigest(bytes, digest);
    return { info: { name, start, end, bytes: bytes.length, ...counts, sha256 }, bytes };
  }

  /** The file with room for its digest, which `writeDigest` fills in. */
  finishWithoutDigest(
    id: string,
    range: KeyRange,
  ): { readonly counts: EntryCounts; readonly bytes: Uint8Array } {
    const { buffers, counts } = this.finishBuffers();
    return { bytes: joinedFile(id, range, buffers, this.#isCompressed), counts };
  }

  /** What lies between the header and the digest. The buffers of several writers may be joined. */
  finishBuffers(): { readonly counts: EntryCounts; readonly buffers: readonly Uint8Array[] } {
    this.#endChunk();
    return { buffers: this.#buffers, counts: this.#counter.counts(this.#isCompressed) };
  }

  /** Makes room for an entry, and returns the offset of its key. */
  #beginEntry(keyBytes: number, valueBytes: number): number {
    const room = keyBytes + valueBytes + 4 * MAX_VARINT_BYTES;
    if (this.#at + room > Math.min(this.#chunk.length, CHUNK_BYTES)) {
      if (this.#at + room > CHUNK_BYTES) this.#endChunk();
      if (this.#at + room > this.#chunk.length) {
        // The buffer starts small, because many files have few entries.
        const expected = Math.max(4 * this.bytes, this.#expectedBytes);
        const size = Math.max(this.#at + room, Math.min(expected, CHUNK_BYTES));
        const chunk = new Uint8Array(size);
        chunk.set(this.#chunk.subarray(0, this.#at));
        this.#chunk = chunk;
      }
    }
    return writeVarint(keyBytes, this.#chunk, this.#at);
  }

  #endEntry(
    keyEnd: number,
    keyBytes: number,
    values: Uint8Array | undefined,
    start: number,
    end: number,
    expiresAt: number,
  ): void {
    const chunk = this.#chunk;
    let at = keyEnd;
    chunk[at++] = values === undefined ? DELETE : expiresAt === 0 ? PUT : EXPIRING_PUT;
    if (values === undefined) this.#counter.add(keyBytes, false, 0);
    else {
      if (expiresAt !== 0) at = writeVarint(expiresAt, chunk, at);
      at = copyBytes(values, start, end, chunk, writeVarint(end - start, chunk, at));
      this.#counter.add(keyBytes + end - start, true, expiresAt);
    }
    this.bytes += at - this.#at;
    this.#at = at;
  }

  #endChunk(): void {
    if (this.#at === 0) return;
    const entries = this.#chunk.subarray(0, this.#at);
    const block = this.#isCompressed ? this.#compress(entries) : undefined;
    if (this.#isCompressed) {
      const head = new Uint8Array(2 * MAX_VARINT_BYTES);
      const end = writeVarint(block?.length ?? 0, head, writeVarint(entries.length, head, 0));
      this.#buffers.push(head.subarray(0, end));
    }
    this.#buffers.push(block ?? entries);
    if (block === undefined) this.#chunk = EMPTY_BYTES;
    this.#at = 0;
  }

  /** Undefined unless that saves more than an eighth. */
  #compress(entries: Uint8Array): Uint8Array | undefined {
    if (this.#toSkip > 0) {
      this.#toSkip -= 1;
      return undefined;
    }
    const bound = lz4Bound(entries.length);
    if (this.#block.length < bound) this.#block = new Uint8Array(bound);
    const size = (this.#compressor ??= new Lz4Compressor()).compress(entries, this.#block);
    const shrinks = size < entries.length - entries.length / 8;
    this.#skipped = shrinks ? 0 : Math.min(4 * this.#skipped + 3, MAX_SKIPPED_CHUNKS);
    this.#toSkip = this.#skipped;
    return shrinks ? this.#block.slice(0, size) : undefined;
  }
}

/** A file with room for its digest. */
export const joinedFile = (
  id: string,
  range: KeyRange,
  buffers: readonly Uint8Array[],
  isCompressed: boolean = true,
): Uint8Array =>
  concatBytes([fileHeader(id, range, isCompressed), ...buffers, new Uint8Array(DIGEST_BYTES)]);

export function fileHeader(
  id: string,
  { start, end }: KeyRange,
  isCompressed: boolean = true,
): Uint8Array {
  const magic = isCompressed ? COMPRESSED_MAGIC : PLAIN_MAGIC;
  const texts = [Key(id), start, end];
  const header = new Uint8Array(magic.length + texts.join("").length + 3 * MAX_VARINT_BYTES);
  let at = writeKey(magic, header, 0);
  for (const text of texts) at = writeKey(text, header, writeVarint(text.length, header, at));
  return header.subarray(0, at);
}

/** Fills in the digest at the end of `file`, and returns it in hex. */
function writeDigest(file: Uint8Array, digest: Digest): string {
  const sum = digest(file.subarray(0, -DIGEST_BYTES));
  file.set(sum, file.length - DIGEST_BYTES);
  return hex(sum);
}
