/**
 * MessagePack that returns what was stored. The library alone refuses the key `__proto__` when it
 * decodes, and drops U+FEFF from the start of a long string.
 */
import { decode, Encoder } from "@msgpack/msgpack";

const OPTIONS = { useBigInt64: true, ignoreUndefined: true };
const PROTO = Buffer.from("__proto__");
const BOM = Buffer.from("\ufeff");
const STR_32 = 0xdb;
/** Hides a key's name from the library. */
const KEY_PREFIX = ".";

const bufferOf = (bytes: Uint8Array): Buffer =>
  Buffer.from(bytes.buffer, bytes.byteOffset, bytes.byteLength);

/** An encoder keeps the buffer of its largest value, so it is replaced after a larger one. */
const MAX_KEPT_BYTES = 64 << 10;
let idleEncoder: Encoder | undefined;

export function encodeMsgpack(value: unknown): Uint8Array {
  const encoder = idleEncoder ?? new Encoder(OPTIONS);
  idleEncoder = undefined;
  const bytes = encoder.encode(value);
  if (bytes.length <= MAX_KEPT_BYTES) idleEncoder = encoder;
  return bytes;
}

export function decodeMsgpack(bytes: Uint8Array): unknown {
  const buffer = bufferOf(bytes);
  if (!buffer.includes(PROTO) && !buffer.includes(BOM)) return decode(bytes, OPTIONS);
  // Only the first pass tells strings from bytes, and only the second has all their bytes.
  return restored(decode(bytes, PREFIXED), decode(bytes, { ...PREFIXED, rawStrings: true }));
}

const PREFIXED = {
  ...OPTIONS,
  keyDecoder: {
    canBeCached: (): boolean => true,
    decode: (bytes: Uint8Array, at: number, length: number): string =>
      KEY_PREFIX + textOf(bytes.subarray(at, at + length)),
  },
};

/** The library's reading of a string's bytes. It keeps U+FEFF anywhere but at the start. */
function textOf(bytes: Uint8Array): string {
  let at = 0;
  while (BOM.equals(bytes.subarray(at, at + BOM.length))) at += BOM.length;
  const header = Buffer.of(STR_32, 0, 0, 0, 0);
  header.writeUInt32BE(bytes.length - at, 1);
  const rest = decode(Buffer.concat([header, bytes.subarray(at)])) as string;
  return "\ufeff".repeat(at / BOM.length) + rest;
}

function restored(value: unknown, raw: unknown): unknown {
  if (typeof value === "string") return textOf(raw as Uint8Array);
  const fields = raw as Readonly<Record<string, unknown>>;
  if (Array.isArray(value)) return value.map((item, i) => restored(item, fields[i]));
  if (!(value instanceof Object) || Object.getPrototypeOf(value) !== Object.prototype) return value;
  // `fromEntries` defines `__proto__` as a property, and leaves the prototype alone. Numeric keys
  // of other encoders have no prefix.
  return Object.fromEntries(
    Object.entries(value).map(([key, item]) => [
      key.startsWith(KEY_PREFIX) ? key.slice(KEY_PREFIX.length) : key,
      restored(item, fields[key]),
    ]),
  );
}
