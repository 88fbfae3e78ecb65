/** Keys and values as users give and get them. */
import { escaped, type Key, keyFromBytes, keyToBytes } from "../../engine/base/bytes.ts";
import { readableKey } from "../../engine/base/tuple-text.ts";
import { readUtf8, utf8Size, writeUtf8 } from "../../engine/protocol/utf8.ts";
import { misuse } from "./arguments.ts";
import { ClientError } from "./errors.ts";

/** Bytes, or text that stands for its UTF-8 bytes. */
export type BytesLike = Uint8Array | string;

/** What reads return: `Uint8Array<ArrayBuffer>`, in a form that older TypeScript accepts too. */
export type Bytes = ReturnType<Uint8Array["slice"]>;

/** Fresh: what the caller does with its own array afterwards changes nothing. */
export const bytesOf = (value: BytesLike): Uint8Array =>
  typeof value === "string" ? utf8(value) : new Uint8Array(given(value));

/** A value of this size shares a chunk. V8 allocates a smaller one faster on its heap. */
const [LEAST_SHARED, MOST_SHARED] = [65, 8 << 10];
const CHUNK_BYTES = 64 << 10;

/** `bytesOf` for the values of one transaction. An array for each would cost more than its copy. */
export class ValueCopies {
  #chunk: ArrayBuffer | undefined;
  #size = 0;
  #used = 0;

  of(value: BytesLike): Uint8Array {
    const length = typeof value === "string" ? utf8Size(wellFormed(value)) : given(value).length;
    const copy = this.#allocate(length);
    if (typeof value === "string") writeUtf8(value, copy, 0);
    else copy.set(given(value));
    return copy;
  }

  #allocate(length: number): Uint8Array {
    if (length < LEAST_SHARED || length > MOST_SHARED) return new Uint8Array(length);
    if (this.#chunk === undefined || this.#used + length > this.#size) {
      this.#size = Math.max(length, Math.min(4 * this.#size, CHUNK_BYTES));
      this.#chunk = new ArrayBuffer(this.#size);
      this.#used = 0;
    }
    this.#used += length;
    return new Uint8Array(this.#chunk, this.#used - length, length);
  }
}

/** Far above what stores accept by default. Encoding a longer key would block the process. */
export const MAX_KEY_BYTES: number = 4 << 20;

export function checkKeySize(size: number): void {
  if (size <= MAX_KEY_BYTES) return;
  const text = `max key size exceeded, size: ${size}, limit of the client: ${MAX_KEY_BYTES}`;
  throw new ClientError("refused", `${text} (storage.max-key-size is 8 KiB by default)`);
}

export function keyOf(key: BytesLike): Key {
  const plain = typeof key === "string" ? key : given(key);
  checkKeySize(plain.length);
  if (typeof plain !== "string") return keyFromBytes(plain);
  return NOT_ASCII.test(plain) ? keyOf(utf8(plain)) : (plain as Key);
}

const NOT_ASCII = /[\u0080-\uffff]/;

/** For messages to people: the text that a key was given as, its tuple, or else its bytes. */
export function keyText(key: Key): string {
  const readable = readableKey(key);
  if (readable !== undefined) return readable;
  const bytes = keyToBytes(key);
  const text = readUtf8(bytes, 0, bytes.length);
  return text === undefined || /\p{C}/u.test(text) ? escaped(key) : text;
}

const LONE_SURROGATE = /\p{Surrogate}/u;

/** Returns `text`, if UTF-8 can encode it. Otherwise different strings would become equal. */
export function wellFormed(text: string): string {
  if (!LONE_SURROGATE.test(text)) return text;
  const place = `half of a surrogate pair at index ${text.search(LONE_SURROGATE)}`;
  const remedy = "cut strings between characters, call toWellFormed(), or pass bytes";
  throw new ClientError("misuse", `a string has ${place}, which UTF-8 cannot encode: ${remedy}`);
}

function utf8(text: string): Uint8Array {
  const bytes = new Uint8Array(utf8Size(wellFormed(text)));
  writeUtf8(text, bytes, 0);
  return bytes;
}

/**
 * Programs without types may give anything. Other views stand for the bytes that they show; test
 * runners have classes of their own, so that theirs are other views, too.
 */
function given(bytes: Uint8Array): Uint8Array {
  if (bytes instanceof Uint8Array) return bytes;
  if (ArrayBuffer.isView(bytes)) {
    const { buffer, byteOffset, byteLength } = bytes as Uint8Array;
    return new Uint8Array(buffer, byteOffset, byteLength);
  }
  return misuse("a key or value", "a string or a Uint8Array", bytes);
}

/** A key and its value, as reads give them. */
export interface KeyValue {
  /** The bytes of the key. */
  readonly key: Bytes;
  /** Empty in a scan with `keysOnly`. */
  readonly value: Bytes;
  /** When the value expires, in Unix milliseconds, if it does. */
  readonly expiresAtMs?: number;
}

/** A pair inside the library. */
export interface Pair {
  readonly key: Key;
  readonly value: Uint8Array;
  /** 0 for never. */
  readonly expiresAtMs: number;
}

export const keyValue = (key: Key, value: Uint8Array): KeyValue => ({
  key: keyToBytes(key) as Bytes,
  value: value as Bytes,
});

export const userPair = ({ key, value, expiresAtMs }: Pair): KeyValue =>
  withExpiry(keyValue(key, value), expiresAtMs);

/** Results have the field only if the value expires. */
export const withExpiry = <T extends object>(result: T, expiresAtMs: number = 0): T =>
  expiresAtMs === 0 ? result : { ...result, expiresAtMs };
