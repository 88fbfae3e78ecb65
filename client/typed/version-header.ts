/**
 * A value with a version is stored as the text `rutile/v2 `, followed by its JSON or MessagePack.
 * The whole is valid in neither format. So no other value can be taken for it, and releases up to
 * 0.9.0 fail to read it. They would otherwise write it back without its version and new fields.
 */
import { type Key, writeKey } from "../../engine/base/bytes.ts";

export const MAX_VERSION = 999_999_999;

const START = "rutile/v";
const MAX_DIGITS = 9;
const ZERO = 0x30;
const SPACE = 0x20;

export const headerOf = (version: number): string => `${START}${version} `;

export function withHeader(header: string, body: Uint8Array): Uint8Array {
  if (header === "") return body;
  const bytes = new Uint8Array(header.length + body.length);
  bytes.set(body, writeKey(header as Key, bytes, 0));
  return bytes;
}

/** 0 if there is no header. */
export function versionOf(bytes: Uint8Array): number {
  for (let at = 0; at < START.length; at++) if (bytes[at] !== START.charCodeAt(at)) return 0;
  let version = 0;
  for (let at = START.length; at <= START.length + MAX_DIGITS && at < bytes.length; at++) {
    if (bytes[at] === SPACE) return version;
    const digit = bytes[at]! - ZERO;
    if (digit < (version === 0 ? 1 : 0) || digit > 9) break;
    version = 10 * version + digit;
  }
  return 0;
}

/** The result borrows `bytes`, which have this version. */
export const bodyOf = (bytes: Uint8Array, version: number): Uint8Array =>
  version === 0 ? bytes : bytes.subarray(bytes.indexOf(SPACE) + 1);
