/** UTF-8 in byte strings. As in TiDB, each byte of an invalid sequence is one character, U+FFFD. */
import { hex, type Key } from "../../base/bytes.ts";
import type { Bytes } from "../types/value.ts";

export const REPLACEMENT = 0xfffd;

export const isAscii = (s: string): boolean => !/[\u0080-\uffff]/.test(s);

/** The size of the character at `at`; 1 for an invalid byte. */
export function characterSize(s: Bytes, at: number): number {
  const lead = s.charCodeAt(at);
  if (lead < 0xc2 || lead > 0xf4) return 1;
  const size = lead < 0xe0 ? 2 : lead < 0xf0 ? 3 : 4;
  for (let i = 1; i < size; i++) if ((s.charCodeAt(at + i) & 0xc0) !== 0x80) return 1;
  const second = s.charCodeAt(at + 1);
  const overlong = (lead === 0xe0 && second < 0xa0) || (lead === 0xf0 && second < 0x90);
  const forbidden = (lead === 0xed && second > 0x9f) || (lead === 0xf4 && second > 0x8f);
  return overlong || forbidden ? 1 : size;
}

/** `size` is the result of `characterSize`. */
export function codePointAt(s: Bytes, at: number, size: number): number {
  const lead = s.charCodeAt(at);
  if (size === 1) return lead < 0x80 ? lead : REPLACEMENT;
  let point = lead & (0x7f >> size);
  for (let i = 1; i < size; i++) point = (point << 6) | (s.charCodeAt(at + i) & 0x3f);
  return point;
}

export function encodeCodePoint(point: number): Bytes {
  if (point < 0x80) return String.fromCharCode(point);
  const last = 0x80 | (point & 0x3f);
  if (point < 0x800) return String.fromCharCode(0xc0 | (point >> 6), last);
  const middle = 0x80 | ((point >> 6) & 0x3f);
  if (point < 0x10000) return String.fromCharCode(0xe0 | (point >> 12), middle, last);
  return String.fromCharCode(0xf0 | (point >> 18), 0x80 | ((point >> 12) & 0x3f), middle, last);
}

/** Joins many short strings. Plain `+=` would keep a node of 32 bytes for each. */
export class TextBuilder {
  length = 0;
  private head = "";
  private chunks: string[] = [];

  append(chunk: string): void {
    this.length += chunk.length;
    if (this.chunks.push(chunk) < 4096) return;
    this.head = this.finish();
    this.chunks = [];
  }

  finish(): string {
    return this.head + this.chunks.join("");
  }
}

export function mapCharacters(s: Bytes, map: (codePoint: number) => string): string {
  const result = new TextBuilder();
  for (let at = 0; at < s.length;) {
    const size = characterSize(s, at);
    result.append(map(codePointAt(s, at, size)));
    at += size;
  }
  return result.finish();
}

export const textOf = (s: Bytes): string =>
  isAscii(s) ? s : mapCharacters(s, String.fromCodePoint);

export function bytesOf(text: string): Bytes {
  if (isAscii(text)) return text;
  const result = new TextBuilder();
  for (const character of text) result.append(encodeCodePoint(character.codePointAt(0)!));
  return result.finish();
}

/** The bytes before the first invalid one. */
export function validPrefix(s: Bytes): Bytes {
  for (let at = 0; at < s.length;) {
    const size = characterSize(s, at);
    if (size === 1 && s.charCodeAt(at) >= 0x80) return s.slice(0, at);
    at += size;
  }
  return s;
}

export const isValidUtf8 = (s: Bytes): boolean => validPrefix(s).length === s.length;

/** Replaces invalid bytes. */
export const wellFormed = (s: Bytes): Bytes =>
  isValidUtf8(s) ? s : mapCharacters(s, encodeCodePoint);

export function characterCount(s: Bytes): number {
  let count = 0;
  for (let at = 0; at < s.length; at += characterSize(s, at)) count++;
  return count;
}

/** The offset after `count` characters, or the end. */
export function characterOffset(s: Bytes, count: number): number {
  let at = 0;
  for (let i = 0; i < count && at < s.length; i++) at += characterSize(s, at);
  return at;
}

export function trimTrailingSpaces(s: Bytes): Bytes {
  let end = s.length;
  while (end > 0 && s.charCodeAt(end - 1) === 0x20) end--;
  return end === s.length ? s : s.slice(0, end);
}

/** Removes Unicode's white space from both ends. */
export function trimWhiteSpace(s: Bytes): Bytes {
  if (isAscii(s)) return s.trim();
  let [start, end] = [s.length, 0];
  for (let at = 0; at < s.length;) {
    const size = characterSize(s, at);
    if (!/\p{White_Space}/u.test(String.fromCodePoint(codePointAt(s, at, size)))) {
      start = Math.min(start, at);
      end = at + size;
    }
    at += size;
  }
  return s.slice(start, end);
}

export const upperHex = (s: Bytes): Bytes => hex(s as Key).toUpperCase();
