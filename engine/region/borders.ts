/**
 * Region borders that transactional clients can decode. They fail on a region with any other.
 *
 * The ninth byte of an encoded key is a marker, so no encoded key lies between raw keys such as
 * `session/a` and `session/b`. Such data must still be split. It gets raw borders, enclosed by two
 * encoded ones, so that the regions with a raw border hold only keys with that prefix.
 */
import { EMPTY_KEY, type Key } from "../base/bytes.ts";
import {
  ceilMemcomparable,
  decodeMemcomparable,
  encodeMemcomparable,
} from "../base/memcomparable.ts";

const GROUP_BYTES = 8;

export const isDecodable = (border: Key): boolean =>
  border === EMPTY_KEY || ceilMemcomparable(border) === border;

/** Rounds up whatever may be part of a transaction's stored key, so its versions stay together. */
export function borderAt(key: Key): Key {
  const above = ceilMemcomparable(key);
  return above.startsWith(key) || decodeMemcomparable(key).ok ? above : key;
}

/** The borders that a split at `key` makes, ascending. */
export function bordersFor(key: Key): readonly Key[] {
  const border = borderAt(key);
  return isDecodable(border) ? [border] : [encodedBelow(key), key, ceilMemcomparable(key)];
}

/** An encoded key just below `key`, which has an invalid group; empty if there is none. */
function encodedBelow(key: Key): Key {
  let prefix = "";
  for (let at = 0; ; at += GROUP_BYTES + 1) {
    prefix += key.slice(at, at + GROUP_BYTES);
    if (key[at + GROUP_BYTES] !== "\xff") break;
  }
  const { length } = prefix;
  while (prefix.endsWith("\0")) prefix = prefix.slice(0, -1);
  const padded = encodeMemcomparable(prefix as Key);
  if (padded < key) return padded;
  if (prefix === "") return EMPTY_KEY;
  const lower = prefix.slice(0, -1) + String.fromCharCode(prefix.charCodeAt(prefix.length - 1) - 1);
  return encodeMemcomparable(lower.padEnd(length + GROUP_BYTES, "\xff") as Key);
}

/** A top border is the encoding of a multiple of this many bytes 0xff. Programs use up to 32. */
export const TOP_BORDER_BYTES = 40;

/** Whether a store has made this border to end the last region (`service/scans/top-region.ts`). */
export function isTopBorder(border: Key): boolean {
  const decoded = border.startsWith("\xff") ? decodeMemcomparable(border) : undefined;
  if (decoded?.ok !== true) return false;
  const { key } = decoded;
  return key.length % TOP_BORDER_BYTES === 0 && key === "\xff".repeat(key.length);
}
