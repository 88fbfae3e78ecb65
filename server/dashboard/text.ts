/** Keys and labels as bounded, printable text. */
import { isUtf8 } from "node:buffer";
import { keyToBytes } from "../../engine/base/bytes.ts";
import type { Key } from "../../engine/base/bytes.ts";
import { decodeMemcomparable } from "../../engine/base/memcomparable.ts";
import { keyspaceOf, PREFIX_BYTES } from "../../engine/base/keyspace.ts";
import { readableKey } from "../../engine/base/tuple-text.ts";
import type { BorderKeyspace, BorderKind } from "../../engine/placement/admin/dashboard-types.ts";
import type { Catalog } from "../../engine/placement/catalog/catalog.ts";
import { isApiV2 } from "../../engine/placement/catalog/stores.ts";
import { keyspaceById } from "../../engine/placement/keyspaces/keyspaces.ts";
import { printable, printableBytes } from "../../runtime/printable.ts";

/** This much of each end is kept, because long keys often differ only in their last bytes. */
const KEPT = 48;

export function shortText(text: string): string {
  if (text.length <= 2 * KEPT) return printable(text);
  const characters = Array.from(text);
  if (characters.length <= 2 * KEPT) return printable(text);
  const ends = [characters.slice(0, KEPT), characters.slice(-KEPT)];
  return ends.map((end) => printable(end.join(""))).join("…");
}

/** A region border without its memcomparable encoding, if it has one. */
export function decodeBorder(border: Key): Key {
  const decoded = decodeMemcomparable(border);
  return decoded.ok && decoded.end === border.length && decoded.key !== "" ? decoded.key : border;
}

export function keyspaceAt(catalog: Catalog, border: Key): BorderKeyspace | undefined {
  const mode = border.startsWith("r") ? "raw" : "transactional";
  const id = keyspaceOf(mode, border);
  if (id === undefined || !isApiV2(catalog.stores)) return undefined;
  const own = keyspaceById(catalog.keyspaces, id);
  const isEnd = own === undefined && decodeBorder(border).length === PREFIX_BYTES;
  const keyspace = isEnd ? keyspaceById(catalog.keyspaces, id - 1) : own;
  return keyspace && { name: keyspace.meta.name, mode, isEnd };
}

/** Such as `shop: cart/1`, or `shop (raw): (start)`. */
export function namedBorder(
  border: Key,
  keyspace: BorderKeyspace | undefined,
  textOf: (key: Key) => string,
): string {
  const key = decodeBorder(border);
  if (keyspace === undefined) return textOf(key);
  const { name, mode, isEnd } = keyspace;
  const rest = textOf(key.slice(PREFIX_BYTES) as Key) || (isEnd ? "(end)" : "(start)");
  return `${name}${mode === "raw" ? " (raw)" : ""}: ${rest}`;
}

/** A stored key that a store has reported, or a border between two such keys. */
export const keyText = (key: Key, catalog?: Catalog): string =>
  namedBorder(key, catalog && keyspaceAt(catalog, key), shortKey);

/** Such as `order/05\xff…` between raw keys, and `order/05` between transactional ones. */
export function borderText(border: Key, kind: BorderKind, catalog?: Catalog): string {
  if (kind === "transactional" || decodeBorder(border) === border) return keyText(border, catalog);
  // The padding and its marker are left out. The last byte is 0xff less the length of the padding.
  const padding = 0xff - border.charCodeAt(border.length - 1);
  const raw = `${shortKey(border.slice(0, -1 - padding) as Key)}…`;
  return kind === "raw" ? raw : `${keyText(border, catalog)} (raw: ${raw})`;
}

function shortKey(key: Key): string {
  const readable = readableKey(key);
  if (readable !== undefined) return shortText(readable);
  const all = keyToBytes(key);
  if (all.length <= 2 * KEPT) return printableBytes(all);
  // A store cuts a sampled key at a fixed length, which may lie within its last character.
  const bytes =
    [0, 1, 2, 3].map((cut) => all.subarray(0, all.length - cut)).find((one) => isUtf8(one)) ?? all;
  // A cut within a character would make the whole end look binary.
  const isText = isUtf8(bytes);
  const isWithinCharacter = (at: number): boolean => isText && bytes[at]! >> 6 === 0b10;
  let [head, tail] = [KEPT, bytes.length - KEPT];
  while (isWithinCharacter(head)) head -= 1;
  while (isWithinCharacter(tail)) tail += 1;
  return `${printableBytes(bytes.subarray(0, head))}…${printableBytes(bytes.subarray(tail))}`;
}
