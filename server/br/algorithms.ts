/**
 * The cryptography and compression that BR's files need. Node hashes and encrypts off the thread.
 */
import { randomBytes, subtle } from "node:crypto";
import { createRequire } from "node:module";
import type { Codecs, Crypto } from "../../backup/core/br/ports.ts";
import { zlib } from "../../runtime/builtins.ts";

/** Web Crypto refuses shared memory, in which BR's files never lie. */
const unshared = (bytes: Uint8Array) => bytes as Uint8Array<ArrayBuffer>;

export const CRYPTO: Crypto = {
  sha256: async (bytes) => new Uint8Array(await subtle.digest("SHA-256", unshared(bytes))),
  async aesCtr({ cipherKey }, counter, bytes) {
    const name = "AES-CTR";
    const key = await subtle.importKey("raw", unshared(cipherKey), name, false, ["encrypt"]);
    const parameters = { name, counter: unshared(counter), length: 128 };
    return new Uint8Array(await subtle.encrypt(parameters, key, unshared(bytes)));
  },
  randomBytes,
};

type Decompress = (bytes: Uint8Array) => Uint8Array;

/** Loaded at its first use, which most stores never reach. */
let snappy: { readonly uncompress: Decompress } | undefined;

/**
 * Short matches gain little where the entropy coder takes the bytes anyway. On rows of digits,
 * zstd's first level is a third faster without them, and its result is no larger.
 */
const [ZSTD_LEVEL, ZSTD_MIN_MATCH] = [1, 7];

export const CODECS: Codecs = {
  zstd(bytes) {
    const { constants, zstdCompressSync } = zlib();
    const params = {
      [constants.ZSTD_c_compressionLevel]: ZSTD_LEVEL,
      [constants.ZSTD_c_minMatch]: ZSTD_MIN_MATCH,
    };
    const { length } = bytes;
    return zstdCompressSync(bytes, { params, pledgedSrcSize: length, chunkSize: chunkFor(length) });
  },
  unzstd: (bytes, size) => unlessDamaged(() => unzstd(bytes, size)),
  unsnappy(bytes) {
    snappy ??= createRequire(import.meta.url)("snappyjs") as { readonly uncompress: Decompress };
    return unlessDamaged(() => snappy!.uncompress(bytes));
  },
};

/**
 * Node neither allocates a second chunk nor joins chunks if the result leaves room in the first.
 */
const chunkFor = (size: number): number => size + zlib().constants.Z_MIN_CHUNK;

function unzstd(bytes: Uint8Array, size: number): Uint8Array {
  const chunkSize = chunkFor(size);
  const plain = zlib().zstdDecompressSync(bytes, { chunkSize, maxOutputLength: chunkSize });
  return new Uint8Array(plain.buffer, plain.byteOffset, plain.length);
}

function unlessDamaged(decompress: () => Uint8Array): Uint8Array | undefined {
  try {
    return decompress();
  } catch {
    return undefined;
  }
}
