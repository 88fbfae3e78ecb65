/** The cipher port: `node:crypto` in the runtime, and a seeded stand-in in the simulator. */

/** TiKV's names. A method's position is its number in the key dictionary. */
export const METHODS = ["plaintext", "aes128-ctr", "aes192-ctr", "aes256-ctr", "sm4-ctr"] as const;

export type Method = (typeof METHODS)[number];
export type CipherMethod = Exclude<Method, "plaintext">;

export const KEY_BYTES: Readonly<Record<CipherMethod, number>> = {
  "aes128-ctr": 16,
  "aes192-ctr": 24,
  "aes256-ctr": 32,
  "sm4-ctr": 16,
};

export const IV_BYTES = 16;

export interface CipherKey {
  readonly method: CipherMethod;
  readonly secret: Uint8Array;
}

export interface Cipher {
  /** Unpredictable, and never the same again, also after a restart. */
  random(length: number): Uint8Array;
  /** A copy of `bytes`, XORed with the key stream from `offset` on. Encrypts and decrypts. */
  xor(key: CipherKey, iv: Uint8Array, offset: number, bytes: Uint8Array): Uint8Array;
  /** Encrypts and authenticates. */
  seal(masterKey: Uint8Array, bytes: Uint8Array): Uint8Array;
  /** Undefined if `sealed` was changed, or sealed with another key. */
  unseal(masterKey: Uint8Array, sealed: Uint8Array): Uint8Array | undefined;
}
