/** Keys, ranges, values and errors as short text on one line. */
import { inspect, types } from "node:util";
import { EMPTY_KEY, type Key, keyFromBytes, prefixEnd } from "../../engine/base/bytes.ts";
import type { KeyRange } from "../../engine/base/range.ts";
import { bytesOf } from "../../client/core/bytes.ts";
import { ClientError } from "../../client/core/errors.ts";
import { afterRecords } from "../../client/typed/subspace-range.ts";
import { afterTuple } from "../../client/typed/tuple.ts";
import { codecs } from "../../client/typed/codecs.ts";
import { printable, printableLines } from "../../runtime/printable.ts";
import { clientKeyText } from "../../sim/base/trace/key-text.ts";
import { collectionOfEntry } from "../../sim/frontends/proptest/collection-keys.ts";
import { copyOf, type Value } from "./activity.ts";

const MAX_LENGTH = 100;
const MAX_ERROR_LENGTH = 200;
/** If two long values differ late, this many characters are shown before the difference. */
const CONTEXT = 30;
const MAX_ITEMS = 5;

const cut = (text: string, length: number = MAX_LENGTH): string =>
  text.length > length ? `${text.slice(0, length)}…` : text;

export const keyText = (key: Key): string => cut(printable(clientKeyText(key)));

export function rangeText({ start, end }: KeyRange): string {
  if (start === EMPTY_KEY) return end === EMPTY_KEY ? "all keys" : `below ${keyText(end)}`;
  if ([prefixEnd(start), afterTuple(start), afterRecords(start)].includes(end))
    return `prefix ${keyText(start)}`;
  // The option `after` appends a byte to a key. A tuple may end with such a byte itself.
  // In a subspace, that key is itself a tuple and one more byte.
  const shorter = start.slice(0, -1) as Key;
  const first = start.endsWith("\xff\0") && keyText(shorter).endsWith("+\\xff") ? shorter : start;
  const from = keyText(first).replace(/^(.*?)\+?\\x(?:00|ff)$|^/, (all, key: string) =>
    all === "" ? "from " : `after ${key}`,
  );
  if (end === EMPTY_KEY) return from;
  return `${from} to ${keyText(end).replace(/^(.*)\+\\xf[ef]$/, "the end of $1")}`;
}

/** For a long value, this shows the part where it begins to differ from `other`. */
export function valueText(value: Value | undefined, other?: Value): string {
  if (value === undefined) return "nothing";
  const text = printable(wholeText(value));
  if (text.length <= MAX_LENGTH) return text;
  const compared = other === undefined ? text : printable(wholeText(other));
  let same = 0;
  while (same < text.length && text[same] === compared[same]) same += 1;
  const isLate = compared !== text && same > 2 * CONTEXT;
  const shown = isLate ? `${text.slice(0, CONTEXT)}…${text.slice(same - CONTEXT)}` : text;
  return `${cut(shown)} (${value.length} bytes)`;
}

/** As `valueText`. The value of an index's entry is the key of a record, without its prefix. */
export function storedText(key: Key, value: Value | undefined, other?: Value): string {
  const prefix = collectionOfEntry(key);
  if (prefix === undefined || value === undefined) return valueText(value, other);
  return `record ${keyText((prefix + keyFromBytes(value.bytes)) as Key)}`;
}

function wholeText({ bytes, length }: Value): string {
  const text = new TextDecoder().decode(bytes, { stream: bytes.length < length });
  if (text === "" || text === "nothing") return `"${text}"`;
  const isText = !/\ufffd|[^\P{Cc}\t\r\n]/u.test(text);
  try {
    if (!isText) {
      const value: unknown = codecs.msgpack().decode(bytes);
      return `msgpack ${inspect(value, { breakLength: Infinity, compact: true, depth: 4 })}`;
    }
    return /^(rutile\/v\d+ )?\[ "rutile\//.test(text)
      ? JSON.stringify(codecs.json().decode(bytes))
      : text;
  } catch {
    return isText ? text : `0x${Buffer.from(bytes).toString("hex")}`;
  }
}

/** An argument of a raw call: a key, a value, or a list of keys or pairs. */
export function argumentText(given: unknown): string {
  const one = (item: unknown): string => {
    if (typeof item === "string") return printable(cut(item));
    if (!ArrayBuffer.isView(item)) return item === undefined ? "nothing" : "…";
    const value = copyOf(bytesOf(item as Uint8Array))!;
    const asKey = keyText(keyFromBytes(value.bytes));
    return asKey.startsWith("[") ? asKey : valueText(value);
  };
  if (!Array.isArray(given) && !types.isMap(given)) return one(given);
  const items = [...(given as Iterable<unknown>)];
  const shown = items.slice(0, MAX_ITEMS).map((item) => [item].flat().map(one).join(" = "));
  return (
    shown.join(", ") + (items.length > MAX_ITEMS ? ` and ${items.length - MAX_ITEMS} more` : "")
  );
}

export function messageOf(error: unknown): string {
  if (error instanceof Error || types.isNativeError(error)) return error.message;
  return typeof error === "string" ? error : inspect(error, { breakLength: Infinity });
}

/** Joins the lines of the message, because those of `node:assert` have several, with colours. */
export function errorText(error: unknown): string {
  const lines = messageOf(error)
    .split("\n")
    .map((line) => printableLines(line.trim()));
  const text = printable(cut(lines.filter((line) => line !== "").join(" "), MAX_ERROR_LENGTH));
  return `${error instanceof ClientError ? error.reason : "an error"}: ${text}`;
}
