/** A file of a backup, of which one decrypted chunk at a time is in memory. */
import { EMPTY_BYTES } from "../../../engine/base/bytes.ts";
import type { CipherInfo } from "../../../engine/protocol/gen/brpb.ts";
import { DATA_LOSS, INVALID_ARGUMENT, NOT_FOUND } from "../../../engine/protocol/status.ts";
import { counterAt, IV_BYTES } from "./cipher.ts";
import { BrError, type Crypto, type ExternalStorage } from "./ports.ts";
import type { SstSource } from "./sst/reader.ts";

const MAX_FILE_BYTES = 1 << 30;
/** The index lies at the end. It usually fits into this share of a chunk. */
const TAIL_SHARE = 1 / 8;

export interface FileOptions {
  readonly storage: ExternalStorage;
  readonly crypto: Crypto;
  readonly name: string;
  /** 0 if it is not known. */
  readonly expectedBytes: number;
  readonly cipher: CipherInfo | undefined;
  readonly iv: Uint8Array;
  /** The maximum size of one read, unless a block is larger. */
  readonly chunkBytes: number;
  /** Waits until so many more bytes are within the rate limit. */
  readonly throttle: (bytes: number) => Promise<void>;
}

export class StoredFile implements SstSource {
  readonly size: number;
  readonly #options: FileOptions;
  #chunk = EMPTY_BYTES;
  #chunkOffset = 0;

  private constructor(options: FileOptions, size: number) {
    this.#options = options;
    this.size = size;
  }

  /** Checks the size. One read gets all of a small file, or the end of a large one. */
  static async open(options: FileOptions): Promise<StoredFile> {
    const { storage, name, expectedBytes, chunkBytes } = options;
    const offset =
      expectedBytes > chunkBytes ? aligned(expectedBytes - chunkBytes * TAIL_SHARE) : 0;
    const bytes = (await storage.read(name, chunkBytes + 1, offset)) ?? missing(name);
    const hasEnd = bytes.length <= chunkBytes && (offset === 0 || bytes.length > 0);
    const size = hasEnd ? offset + bytes.length : ((await storage.size(name)) ?? missing(name));
    if (size > MAX_FILE_BYTES) {
      throw new BrError(INVALID_ARGUMENT, `${name} is not supported: it is larger than 1 GiB`);
    }
    if (expectedBytes !== 0 && expectedBytes !== size) {
      const cause = `it has ${size} bytes instead of ${expectedBytes}`;
      throw new BrError(DATA_LOSS, `${name} is damaged: ${cause}`);
    }
    const file = new StoredFile(options, size);
    await file.#keep(offset, bytes);
    return file;
  }

  async read(offset: number, length: number): Promise<Uint8Array> {
    if (offset < this.#chunkOffset || offset + length > this.#chunkOffset + this.#chunk.length) {
      const { storage, name, chunkBytes } = this.#options;
      const start = aligned(offset);
      const wanted = Math.min(Math.max(offset + length, start + chunkBytes), this.size) - start;
      const bytes = (await storage.read(name, wanted, start)) ?? missing(name);
      if (bytes.length < wanted) {
        throw new BrError(DATA_LOSS, `${name} is damaged: it has become shorter`);
      }
      await this.#keep(start, bytes);
    }
    const at = offset - this.#chunkOffset;
    return this.#chunk.subarray(at, at + length);
  }

  async #keep(offset: number, stored: Uint8Array): Promise<void> {
    const { crypto, cipher, iv, throttle } = this.#options;
    await throttle(stored.length);
    this.#chunk =
      cipher === undefined ? stored : await crypto.aesCtr(cipher, counterAt(iv, offset), stored);
    this.#chunkOffset = offset;
  }
}

/** Decryption begins at a block of the cipher. */
const aligned = (offset: number): number => offset - (offset % IV_BYTES);

function missing(name: string): never {
  throw new BrError(NOT_FOUND, `${name} is missing: every store must reach all of the backup`);
}
