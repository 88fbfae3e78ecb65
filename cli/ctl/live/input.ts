/** Reads the keys, ranges, values and durations that a command is given. */
import { createReadStream } from "node:fs";
import { keyAfter, keyToBytes } from "../../../engine/base/bytes.ts";
import { isEmptyRange, within } from "../../../engine/base/range.ts";
import type { KeyRange } from "../../../engine/base/range.ts";
import { type BoundFlags, parseBounds, parseKey, parsePrefix } from "../../common/keys.ts";
import type { EncodingFlags } from "../../common/bytes.ts";
import { CommandError, EXIT } from "../../common/failure.ts";
import { refuse, wholeNumber } from "../../common/numbers.ts";
import { READERS } from "../../../server/config/kinds.ts";
import { problemOf } from "../../../runtime/problem.ts";
import type { PageFlags } from "./paging.ts";

export interface RangeFlags extends BoundFlags, PageFlags {
  readonly reverse?: true;
}

const MAX_VALUE_BYTES = 64 << 20;
const MAX_TTL_SECONDS = 2 ** 32;

export function usage(message: string): never {
  throw new CommandError(EXIT.usage, message);
}

export function readKey(text: string, flags: EncodingFlags): Uint8Array {
  return keyToBytes(parseKey(text, flags, "the key"));
}

/** What is left of the range at the cursor. */
export function readRange(flags: Omit<RangeFlags, "limit">): KeyRange {
  const bounds = parseBounds(flags);
  if (isEmptyRange(bounds)) usage("--start must be less than --end");
  const range = within(bounds, parsePrefix(flags));
  if (flags.cursor === undefined) return range;
  const { key } = flags.cursor;
  return within(range, flags.reverse ? { ...range, end: keyAfter(key) } : { ...range, start: key });
}

export const readValueFile = (path: string): Promise<Uint8Array> =>
  readFileBytes(path, `--value-file ${path}`);

/** `-` is standard input. An error begins with `name`. */
export async function readFileBytes(path: string, name: string): Promise<Uint8Array> {
  const chunks: Buffer[] = [];
  let bytes = 0;
  try {
    const stream: AsyncIterable<Buffer> = path === "-" ? process.stdin : createReadStream(path);
    for await (const chunk of stream) {
      bytes += chunk.length;
      if (bytes > MAX_VALUE_BYTES) throw new Error(`larger than ${MAX_VALUE_BYTES >> 20} MiB`);
      chunks.push(chunk);
    }
  } catch (error) {
    usage(`${name}: ${problemOf(error)}`);
  }
  return Buffer.concat(chunks);
}

/** Returns the TTL in seconds. */
export function parseTtl(text: string): number {
  const duration = READERS.duration(text);
  const seconds = wholeNumber(text) ?? (duration.ok ? duration.value / 1000 : 0);
  if (Number.isInteger(seconds) && seconds >= 1 && seconds < MAX_TTL_SECONDS) return seconds;
  return refuse('whole seconds from 1 s to 136 years, such as "90" or "1h30m"');
}
