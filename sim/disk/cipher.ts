/** The cipher port for simulations: seeded and fast, and of no use against an attacker. */
import { readU32, writeU32 } from "../../engine/base/big-endian.ts";
import { concatBytes } from "../../engine/base/bytes.ts";
import { crc32 } from "../../engine/base/checksum.ts";
import type { Cipher } from "../../engine/storage/encryption/cipher.ts";
import { pick, type Random } from "./content.ts";

const NONCE_BYTES = 8;

export function simulatedCipher(draw: Random): Cipher {
  const random = (length: number): Uint8Array => Uint8Array.from({ length }, () => pick(draw, 256));
  return {
    random,
    xor: ({ secret }, iv, offset, bytes) => xor(secret, iv, offset, bytes),
    seal(masterKey, bytes) {
      const nonce = random(NONCE_BYTES);
      const checked = concatBytes([new Uint8Array(4), bytes]);
      writeU32(crc32(bytes, 0, bytes.length), checked, 0);
      return concatBytes([nonce, xor(masterKey, nonce, 0, checked)]);
    },
    unseal(masterKey, sealed) {
      const nonce = sealed.subarray(0, NONCE_BYTES);
      const checked = xor(masterKey, nonce, 0, sealed.subarray(NONCE_BYTES));
      return readU32(checked, 0) === crc32(checked, 4, checked.length)
        ? checked.slice(4)
        : undefined;
    },
  };
}

function xor(secret: Uint8Array, iv: Uint8Array, offset: number, bytes: Uint8Array): Uint8Array {
  const seed = crc32(iv, 0, iv.length, crc32(secret, 0, secret.length));
  const result = bytes.slice();
  for (let i = 0; i < result.length; i++) {
    let word = Math.imul(seed + offset + i, 0x9e3779b1);
    word = Math.imul(word ^ (word >>> 15), 0x85ebca6b);
    result[i] = (bytes[i] ?? 0) ^ (word >>> 24);
  }
  return result;
}
