/**
 * The cryptography and decompression that BR's files need. Node hashes and encrypts off the thread.
 */
import { randomBytes, subtle } from "node:crypto";
import { createRequire } from "node:module";
import type { Crypto, Decompressors } from "../../engine/br/ports.ts";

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

/** Loads the library at its first use, which most stores never reach. */
function decompressor(library: string, name: string): Decompressors["zstd"] {
  let decompress: Decompress | undefined;
  return (bytes) => {
    decompress ??= (createRequire(import.meta.url)(library) as Record<string, Decompress>)[name]!;
    try {
      return decompress(bytes);
    } catch {
      return undefined;
    }
  };
}

export const DECOMPRESSORS: Decompressors = {
  snappy: decompressor("snappyjs", "uncompress"),
  zstd: decompressor("fzstd", "decompress"),
};
