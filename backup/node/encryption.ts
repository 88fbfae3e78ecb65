/**
 * Encrypted files of a backup. The IV is a MAC of the file's name and content (the SIV
 * construction): it authenticates the file, and a resumed backup writes the same bytes again.
 *
 * ```
 *  0  8  "RUTILEX", version 1
 *  8  8  identifies the key
 * 16 16  HMAC-SHA-256 of the name, a zero byte and the content; also the initial counter
 * 32     the content, in AES-256-CTR
 * ```
 */
import { createHmac, hkdfSync, timingSafeEqual } from "node:crypto";
import type { CipherKey } from "../../engine/storage/encryption/cipher.ts";
import { NODE_CIPHER } from "../../runtime/encryption/cipher.ts";

export const BACKUP_HEADER_BYTES = 32;
const MAGIC = Buffer.from("RUTILEX\x01", "latin1");

export const isEncryptedFile = (bytes: Uint8Array): boolean => MAGIC.equals(bytes.subarray(0, 8));

export class BackupKey {
  readonly #secret: Uint8Array;
  readonly #id: Buffer;
  readonly #macKey: Uint8Array;
  readonly #key: CipherKey;

  constructor(secret: Uint8Array) {
    this.#secret = secret;
    const derived = Buffer.from(hkdfSync("sha256", secret, "", "rutile backup", 72));
    this.#key = { method: "aes256-ctr", secret: derived.subarray(0, 32) };
    this.#macKey = derived.subarray(32, 64);
    this.#id = derived.subarray(64);
  }

  /** Returns the secret for a store that writes files of the backup. */
  get secret(): Uint8Array {
    return this.#secret;
  }

  encrypt(name: string, bytes: Uint8Array): Uint8Array {
    const iv = this.#mac(name, bytes);
    return Buffer.concat([MAGIC, this.#id, iv, NODE_CIPHER.xor(this.#key, iv, 0, bytes)]);
  }

  /** `stored` begins with the magic. */
  decrypt(name: string, stored: Uint8Array): Uint8Array | "wrong key" | "damaged" {
    if (stored.length < BACKUP_HEADER_BYTES) return "damaged";
    if (!this.#id.equals(stored.subarray(8, 16))) return "wrong key";
    const iv = stored.subarray(16, BACKUP_HEADER_BYTES);
    const bytes = NODE_CIPHER.xor(this.#key, iv, 0, stored.subarray(BACKUP_HEADER_BYTES));
    return timingSafeEqual(iv, this.#mac(name, bytes)) ? bytes : "damaged";
  }

  #mac(name: string, bytes: Uint8Array): Uint8Array {
    return createHmac("sha256", this.#macKey)
      .update(`${name}\0`)
      .update(bytes)
      .digest()
      .subarray(0, 16);
  }
}
