/**
 * The cursors of `page`. A cursor is the direction and the stored key of the last row, in
 * base64url. It only narrows the caller's range, so it needs no signature.
 */
import type { Key } from "../../engine/base/bytes.ts";
import { isAbsent, misuse, whole } from "../core/arguments.ts";
import { isRecord } from "../core/options.ts";
import type { PageOptions } from "./subspace-types.ts";
import type { TupleFormat } from "./tuple.ts";

const DEFAULT_LIMIT = 100;
const MAX_LIMIT = 10_000;
/** Other ways to say where a page begins. */
const POSITIONS = ["after", "startAfter", "offset", "skip"];

export const cursorAt = (last: Key, reverse: boolean | undefined): string =>
  Buffer.from((reverse === true ? "<" : ">") + last, "latin1").toString("base64url");

/** `last` is the key after which the page begins, and `rest` are the options of its scan. */
export function pageRequestOf<Options extends PageOptions<any>>(
  format: TupleFormat,
  options: Options,
): {
  readonly limit: number;
  readonly last: Key | undefined;
  readonly rest: Omit<Options, "cursor" | "limit">;
} {
  if (!isRecord(options)) misuse("options", "an object", options);
  const { cursor, limit: given, ...rest } = options;
  for (const name of POSITIONS)
    if (!isAbsent(options[name])) misuse(name, "left out in a page (use cursor)", options[name]);
  const limit = whole("limit", given ?? DEFAULT_LIMIT, 1, MAX_LIMIT);
  if (isAbsent(cursor) || cursor === "") return { limit, last: undefined, rest };
  const text = typeof cursor === "string" ? cursor : "";
  const last = Buffer.from(text, "base64url").toString("latin1", 1) as Key;
  if (cursorAt(last, options.reverse) !== cursor || format.unpackKey(last) === undefined)
    misuse("cursor", "the `next` of an earlier page of this list, in the same direction", cursor);
  return { limit, last, rest };
}
