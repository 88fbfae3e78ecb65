/** Sorted streams of entries, and their merge. They come in chunks, to save a promise per key. */
import { EMPTY_KEY, escaped, type Key, prefixEnd } from "../../engine/base/bytes.ts";
import type { KeyRange } from "../../engine/base/range.ts";
import { readableKey } from "../../engine/base/tuple-text.ts";
import type { Totals } from "./ports.ts";

export interface Entry {
  readonly key: Key;
  /** Undefined for a delete. It may be a view of a whole page or file. */
  readonly value: Uint8Array | undefined;
  /** Unix seconds for raw data, milliseconds for transactional data; 0 for never. */
  readonly expiresAt: number;
}

/** Keys ascend strictly, and no chunk is empty. */
export type Entries = AsyncGenerator<readonly Entry[], void, undefined>;

/** The entry of each key from the first of `streams` that has it. `streams` is not empty. */
export function newestOf(streams: readonly Entries[]): Entries {
  if (streams.length === 1) return streams[0]!;
  const half = streams.length >> 1;
  return merge(newestOf(streams.slice(0, half)), newestOf(streams.slice(half)));
}

async function* merge(left: Entries, right: Entries): Entries {
  let lefts: readonly Entry[] | undefined = [];
  let rights: readonly Entry[] | undefined = [];
  for (let i = 0, j = 0; ;) {
    if (i === lefts?.length) [lefts, i] = [await nextChunk(left), 0];
    if (j === rights?.length) [rights, j] = [await nextChunk(right), 0];
    if (lefts === undefined && rights === undefined) return;
    const chunk: Entry[] = [];
    while (i !== lefts?.length && j !== rights?.length) {
      let a: Entry | undefined = lefts?.[i];
      let b: Entry | undefined = rights?.[j];
      if (a !== undefined && b !== undefined && a.key !== b.key) {
        if (a.key < b.key) b = undefined;
        else a = undefined;
      }
      if (a !== undefined) i += 1;
      if (b !== undefined) j += 1;
      chunk.push((a ?? b)!);
    }
    if (chunk.length > 0) yield chunk;
  }
}

export async function nextChunk(entries: Entries): Promise<readonly Entry[] | undefined> {
  const next = await entries.next();
  return next.done === true ? undefined : next.value;
}

export async function* counted(entries: Entries, totals: Totals): Entries {
  for await (const chunk of entries) {
    count(chunk, totals);
    yield chunk;
  }
}

export function count(chunk: readonly Entry[], totals: Totals): void {
  totals.keys += chunk.length;
  for (const entry of chunk) totals.bytes += sizeOf(entry);
}

export const sizeOf = ({ key, value }: Entry): number => key.length + (value?.length ?? 0);

export const withPrefix = (prefix: Key, { start, end }: KeyRange): KeyRange => ({
  start: (prefix + start) as Key,
  end: end === EMPTY_KEY ? prefixEnd(prefix) : ((prefix + end) as Key),
});

/** The end of the prefix is never longer than the prefix, so it becomes the empty key. */
export const withoutPrefix = (prefix: Key, { start, end }: KeyRange): KeyRange => ({
  start: start.slice(prefix.length) as Key,
  end: end.slice(prefix.length) as Key,
});

export const quoted = (key: Key): string =>
  (key.length <= 100 ? readableKey(key) : undefined) ??
  `"${escaped(key.slice(0, 100) as Key)}${key.length > 100 ? "..." : ""}"`;
