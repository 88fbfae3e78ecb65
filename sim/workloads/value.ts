/**
 * Values that say what they are: each is a number that no other write of the run uses, followed by
 * bytes that follow from it. So a read tells which write it saw, and a damaged value is noticed.
 */
import { assert } from "../../engine/base/assert.ts";
import { readU32, writeU32 } from "../../engine/base/big-endian.ts";

/** Bytes of the number in front. */
const HEAD = 4;

/** The bytes that stand for value `id`, `size` of them (four at least). */
export function valueBytes(id: number, size: number): Uint8Array {
  assert(id > 0 && id < 0x100000000, "a value's number fits four bytes and is not 0");
  const bytes = new Uint8Array(Math.max(HEAD, size));
  writeU32(id, bytes, 0);
  for (let i = HEAD; i < bytes.length; i++) bytes[i] = (id + i) * 31;
  return bytes;
}

/** The number of the value in `bytes`, or undefined where nobody has written them. */
export function valueId(bytes: Uint8Array): number | undefined {
  if (bytes.length < HEAD) return undefined;
  const id = readU32(bytes, 0);
  for (let i = HEAD; i < bytes.length; i++) {
    if (bytes[i] !== (((id + i) * 31) & 0xff)) return undefined;
  }
  return id;
}
