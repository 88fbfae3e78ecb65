/** Keys and ranges on the command line. With `--encoding tuple`, `["links",1]` is a tuple. */
import { type Key, keyFromBytes, keyToBytes, prefixEnd } from "../../engine/base/bytes.ts";
import type { KeyRange } from "../../engine/base/range.ts";
import { tupleText } from "../../engine/base/tuple-text.ts";
import { printable } from "../../runtime/printable.ts";
import { type EncodingFlags, formatBytes, parseBytes } from "./bytes.ts";
import { CommandError, EXIT } from "./failure.ts";
import { parseTuple } from "./tuple.ts";

export interface BoundFlags extends EncodingFlags {
  readonly prefix?: string;
  readonly start?: string;
  readonly end?: string;
}

const isTuple = (text: string, { encoding }: EncodingFlags): boolean =>
  encoding === "tuple" && text.trimStart().startsWith("[");

/** Throws a usage error that names `what`, such as "--start". */
export function parseKey(given: string | undefined, flags: EncodingFlags, what: string): Key {
  const text = given ?? "";
  if (isTuple(text, flags) && !text.includes("\ufffd")) {
    const key = parseTuple(text);
    if (typeof key !== "string") return keyFromBytes(key);
    throw new CommandError(EXIT.usage, `${what} is not a tuple such as '["links",1]': ${key}`);
  }
  const isDefault = flags.encoding === "escaped" && !flags.isEncodingNamed;
  if (isDefault && typeof parseTuple(text) !== "string") {
    const remedy = "pass --encoding tuple, or --encoding escaped if it is text";
    throw new CommandError(EXIT.usage, `${what} looks like a tuple: ${remedy}`);
  }
  return keyFromBytes(parseBytes(text, flags.encoding, what));
}

/** `parseKey` reads the result. */
export function formatKey(given: Key | Uint8Array, { encoding }: EncodingFlags): string {
  const key = typeof given === "string" ? given : keyFromBytes(given);
  if (encoding !== "tuple") return formatBytes(keyToBytes(key), encoding);
  return tupleText(key) ?? formatBytes(keyToBytes(key)).replace(/^\[/, "\\x5b");
}

export const parseBounds = (flags: BoundFlags): KeyRange => ({
  start: parseKey(flags.start, flags, "--start"),
  end: parseKey(flags.end, flags, "--end"),
});

/**
 * A tuple matches whole elements: `["a"]` is no prefix of `["a\u0000"]`, although its bytes are.
 */
export function parsePrefix(flags: BoundFlags): KeyRange {
  const start = parseKey(flags.prefix, flags, "--prefix");
  const end = isTuple(flags.prefix ?? "", flags) ? (`${start}\xff` as Key) : prefixEnd(start);
  return { start, end };
}

/** Ends the message that a prefix has matched nothing, if it may be the name of a subspace. */
export function subspaceHint({ prefix = "", encoding }: BoundFlags): string {
  if (encoding === "hex" || encoding === "base64" || !/^[\p{L}\d_.-]+$/u.test(prefix)) return "";
  return printable(`; a subspace needs --encoding tuple --prefix '["${prefix}"]'`);
}
