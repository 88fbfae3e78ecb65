/** Keys and labels as bounded, printable text. */
import { keyToBytes } from "../../engine/base/bytes.ts";
import type { Key } from "../../engine/base/bytes.ts";
import { decodeMemcomparable } from "../../engine/base/memcomparable.ts";
import { printable, printableBytes } from "../cli/printable.ts";

/** Of each end: long keys often differ only in their last bytes. */
const KEPT = 48;

const ends = (text: string): readonly string[] =>
  text.length <= 2 * KEPT ? [text] : [text.slice(0, KEPT), text.slice(-KEPT)];

export const shortText = (text: string): string => ends(text).map(printable).join("…");

/** A region border without its memcomparable encoding, if it has one. */
export function decodeBorder(border: Key): Key {
  const decoded = decodeMemcomparable(border);
  return decoded.ok && decoded.end === border.length && decoded.key !== "" ? decoded.key : border;
}

export const borderText = (border: Key): string =>
  ends(decodeBorder(border))
    .map((part) => printableBytes(keyToBytes(part as Key)))
    .join("…");
