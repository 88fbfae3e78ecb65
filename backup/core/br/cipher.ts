/** BR's `--crypter.method`: a whole file is encrypted with AES-CTR. */
import {
  type CipherInfo,
  EncryptionMethod,
  EncryptionMethodName,
} from "../../../engine/protocol/gen/brpb.ts";
import { INVALID_ARGUMENT } from "../../../engine/protocol/status.ts";
import { BrError } from "./ports.ts";

export const IV_BYTES = 16;

const KEY_BYTES: ReadonlyMap<number, number> = new Map([
  [EncryptionMethod.AES128_CTR, 16],
  [EncryptionMethod.AES192_CTR, 24],
  [EncryptionMethod.AES256_CTR, 32],
]);

/** The counter of the block at `offset`: the initialization vector is a big-endian number. */
export function counterAt(iv: Uint8Array, offset: number): Uint8Array {
  const counter = Uint8Array.from(iv);
  for (let i = IV_BYTES - 1, carry = offset / IV_BYTES; i >= 0; i--) {
    carry += counter[i]!;
    counter[i] = carry % 256;
    carry = Math.floor(carry / 256);
  }
  return counter;
}

/** Undefined if files are not encrypted. */
export function cipherOf(info: CipherInfo | undefined): CipherInfo | undefined {
  if (info === undefined || info.cipherType <= EncryptionMethod.PLAINTEXT) return undefined;
  const method = EncryptionMethodName(info.cipherType);
  const bytes = KEY_BYTES.get(info.cipherType);
  if (bytes === info.cipherKey.length) return info;
  throw new BrError(
    INVALID_ARGUMENT,
    bytes === undefined
      ? `the encryption method ${method} is not supported`
      : `a key for ${method} has ${bytes} bytes`,
  );
}
