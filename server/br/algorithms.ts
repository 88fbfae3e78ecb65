/**
 * The cryptography and decompression that BR's files need. Node hashes and encrypts off the thread.
 */
import { randomBytes, subtle } from "node:crypto";
import { createRequire } from "node:module";
import type { Crypto, Decompressors } from "../../backup/core/br/ports.ts";
import { MAX_BLOCK_BYTES } from "../../backup/core/br/sst/reader.ts";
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

export const DECOMPRESSORS: Decompressors = {
  snappy(bytes) {
    snappy ??= createRequire(import.meta.url)("snappyjs") as { readonly uncompress: Decompress };
    return unlessDamaged(snappy.uncompress, bytes);
  },
  zstd: (bytes) => unlessDamaged(unzstd, bytes),
};

function unzstd(bytes: Uint8Array): Uint8Array {
  const plain = zlib().zstdDecompressSync(bytes, { maxOutputLength: MAX_BLOCK_BYTES });
  return new Uint8Array(plain.buffer, plain.byteOffset, plain.length);
}

function unlessDamaged(decompress: Decompress, bytes: Uint8Array): Uint8Array | undefined {
  try {
    return decompress(bytes);
  } catch {
    return undefined;
  }
}
