/**
 * MessagePack that returns what was stored. The library's decoder alone refuses the keys
 * `__proto__`, `constructor` and `prototype`, drops U+FEFF from the start of a long string, and
 * replaces half of a surrogate pair, which its encoder writes in a short string.
 */
import { decode, DecodeError, Encoder } from "@msgpack/msgpack";

const OPTIONS = { useBigInt64: true, ignoreUndefined: true };
/** Other encoders may have stored deeper values than ours accepts. */
const DECODING = { useBigInt64: true, maxDepth: Number.MAX_SAFE_INTEGER };
const BOM = Buffer.from("\ufeff");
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
  try {
    if (!buffer.includes(BOM) && surrogateAt(buffer, 0) < 0) return decode(bytes, DECODING);
  } catch (error) {
    // If the cause is not a refused key, the passes below fail too.
    if (!(error instanceof DecodeError)) throw error;
  }
  // Only the first pass tells strings from bytes, and only the second has all their bytes.
  return restored(decode(bytes, PREFIXED), decode(bytes, { ...PREFIXED, rawStrings: true }));
}

const PREFIXED = {
  ...DECODING,
  keyDecoder: {
    canBeCached: (): boolean => true,
    decode: (bytes: Uint8Array, at: number, length: number): string =>
      KEY_PREFIX + textOf(bytes.subarray(at, at + length)),
  },
};

/** The offset of the next surrogate, or -1. U+D800 to U+DFFF are the bytes ED A0 80 to ED BF BF. */
function surrogateAt(buffer: Buffer, from: number): number {
  for (let at = buffer.indexOf(0xed, from); at >= 0; at = buffer.indexOf(0xed, at + 1))
    if (buffer[at + 1]! >> 5 === 0b101 && buffer[at + 2]! >> 6 === 0b10) return at;
  return -1;
}

/** Decodes UTF-8, and keeps U+FEFF and surrogates. */
function textOf(bytes: Uint8Array): string {
  const buffer = bufferOf(bytes);
  let [text, from] = ["", 0];
  for (let at = surrogateAt(buffer, 0); at >= 0; at = surrogateAt(buffer, from)) {
    const unit = 0xd000 | ((buffer[at + 1]! & 0x3f) << 6) | (buffer[at + 2]! & 0x3f);
    text += buffer.toString("utf8", from, at) + String.fromCharCode(unit);
    from = at + 3;
  }
  return text + buffer.toString("utf8", from);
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
