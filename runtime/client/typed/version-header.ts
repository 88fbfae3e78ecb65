/**
 * A value with a version is stored as the text `rutile/v2 `, followed by its JSON or MessagePack.
 * The whole is valid in neither format. So no other value can be taken for it, and releases up to
 * 0.9.0 fail to read it. They would otherwise write it back without its version and new fields.
 */

export const MAX_VERSION = 999_999_999;

const HEADER = /^rutile\/v([1-9]\d{0,8}) /;
const headerOf = (version: number): string => `rutile/v${version} `;
const LONGEST = headerOf(MAX_VERSION);

export function withVersion(version: number, body: Uint8Array): Uint8Array {
  const header = Buffer.from(headerOf(version));
  const bytes = new Uint8Array(header.length + body.length);
  bytes.set(header);
  bytes.set(body, header.length);
  return bytes;
}

/** The version is 0 if there is no header. `body` borrows `bytes`. */
export function splitVersion(bytes: Uint8Array): {
  readonly version: number;
  readonly body: Uint8Array;
} {
  const match =
    bytes[0] === LONGEST.charCodeAt(0) &&
    HEADER.exec(String.fromCharCode(...bytes.subarray(0, LONGEST.length)));
  if (!match) return { version: 0, body: bytes };
  return { version: Number(match[1]), body: bytes.subarray(match[0].length) };
}
