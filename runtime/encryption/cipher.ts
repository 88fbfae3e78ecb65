/** The cipher port on `node:crypto`: counter mode for files, AES-256-GCM for sealing. */
import { createCipheriv, createDecipheriv, randomBytes } from "node:crypto";
import type { Cipher, CipherKey, CipherMethod } from "../../engine/storage/encryption/cipher.ts";

export const ALGORITHMS: Readonly<Record<CipherMethod, string>> = {
  "aes128-ctr": "aes-128-ctr",
  "aes192-ctr": "aes-192-ctr",
  "aes256-ctr": "aes-256-ctr",
  "sm4-ctr": "sm4-ctr",
};

const BLOCK_BYTES = 16;
const NONCE_BYTES = 12;
const TAG_BYTES = 16;
const SKIPPED = new Uint8Array(BLOCK_BYTES);

interface Stream {
  readonly key: CipherKey;
  readonly cipher: ReturnType<typeof createCipheriv>;
  offset: number;
}

/**
 * Open ciphers by IV, at the offset where the last call ended. Creating one costs more than
 * encrypting a log batch.
 */
const streams = new WeakMap<Uint8Array, Stream>();

export const NODE_CIPHER: Cipher = {
  random: (length) => new Uint8Array(randomBytes(length)),

  xor(key, iv, offset, bytes) {
    let stream = streams.get(iv);
    if (stream?.key !== key || stream.offset !== offset)
      streams.set(iv, (stream = { key, offset, cipher: cipherAt(key, iv, offset) }));
    const result = stream.cipher.update(bytes);
    stream.offset += bytes.length;
    return new Uint8Array(result.buffer, result.byteOffset, result.length);
  },

  seal(masterKey, bytes) {
    const nonce = randomBytes(NONCE_BYTES);
    const cipher = createCipheriv("aes-256-gcm", masterKey, nonce);
    const chunks = [nonce, cipher.update(bytes), cipher.final(), cipher.getAuthTag()];
    return new Uint8Array(Buffer.concat(chunks));
  },

  unseal(masterKey, sealed) {
    if (sealed.length < NONCE_BYTES + TAG_BYTES) return undefined;
    const cipher = createDecipheriv("aes-256-gcm", masterKey, sealed.subarray(0, NONCE_BYTES));
    cipher.setAuthTag(sealed.subarray(-TAG_BYTES));
    const bytes = cipher.update(sealed.subarray(NONCE_BYTES, -TAG_BYTES));
    try {
      cipher.final();
    } catch {
      return undefined;
    }
    return new Uint8Array(bytes);
  },
};

function cipherAt({ method, secret }: CipherKey, iv: Uint8Array, offset: number): Stream["cipher"] {
  const counter = counterAt(iv, Math.floor(offset / BLOCK_BYTES));
  const cipher = createCipheriv(ALGORITHMS[method], secret, counter);
  if (offset % BLOCK_BYTES > 0) cipher.update(SKIPPED.subarray(0, offset % BLOCK_BYTES));
  return cipher;
}

/** `iv + blocks` as 128-bit big-endian numbers, which is how OpenSSL counts. */
function counterAt(iv: Uint8Array, blocks: number): Uint8Array {
  const counter = Buffer.from(iv);
  for (let i = BLOCK_BYTES - 1, carry = blocks; i >= 0 && carry > 0; i--) {
    const sum = carry + counter.readUInt8(i);
    counter[i] = sum % 256;
    carry = Math.floor(sum / 256);
  }
  return counter;
}
