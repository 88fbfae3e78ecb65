/** Keys and labels as bounded, printable text. */
import { keyToBytes } from "../../engine/base/bytes.ts";
import type { Key } from "../../engine/base/bytes.ts";
import { decodeMemcomparable } from "../../engine/base/memcomparable.ts";
import { keyspaceOf, PREFIX_BYTES } from "../../engine/base/keyspace.ts";
import { likelyTupleText } from "../../engine/base/tuple-text.ts";
import type { BorderKeyspace } from "../../engine/placement/admin/dashboard-types.ts";
import type { Catalog } from "../../engine/placement/catalog/catalog.ts";
import { isApiV2 } from "../../engine/placement/catalog/stores.ts";
import { keyspaceById } from "../../engine/placement/keyspaces/keyspaces.ts";
import { printable, printableBytes } from "../printable.ts";

/** This much of each end is kept, because long keys often differ only in their last bytes. */
const KEPT = 48;

const ends = (text: string): readonly string[] =>
  text.length <= 2 * KEPT ? [text] : [text.slice(0, KEPT), text.slice(-KEPT)];

export const shortText = (text: string): string => ends(text).map(printable).join("…");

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

export const borderText = (border: Key, catalog?: Catalog): string =>
  namedBorder(border, catalog && keyspaceAt(catalog, border), shortKey);

function shortKey(key: Key): string {
  const tuple = likelyTupleText(key);
  if (tuple !== undefined) return shortText(tuple);
  return ends(key)
    .map((segment) => printableBytes(keyToBytes(segment as Key)))
    .join("…");
}
