/**
 * Groups requests by what they look like. The relay cannot see which line of a program has sent a
 * request, but requests that look different mostly come from different lines.
 */
import type { Key } from "../../../engine/base/bytes.ts";
import type { Target } from "./targets.ts";

/** What the earlier requests say about a request. */
export interface Setting {
  readonly isConcurrent: boolean;
  /** Whether such a request had its first key before. A fixture mostly has new keys. */
  readonly isKnownKey: boolean;
}

/** A draw looks only at so many keys, at both ends of each, and at the start of a value. */
const MAX_KEYS = 16;
const END_BYTES = 96;
const MAX_VALUE_BYTES = 32;
/** Sorts are formed from the first word of the keys, from the first two, and so on. */
const WORD_COUNTS = [1, 2, 3, Infinity];

/** `#` stands for a number or an id, and `?` for bytes that are no text: `app/order/#`. */
export const shapeOf = (text: string): string =>
  text
    .replaceAll(/[\da-f]{8}(-[\da-f]{4}){3}-[\da-f]{12}/gi, "#")
    .replaceAll(/[A-Za-z\d]+/g, maskWord)
    .replaceAll(/[^ -~]+/g, "?");

/** All rows of a table are one sort, and so are all entries of an index. */
export function shapeOfKey({ request, tables }: Target, key: Key): string {
  const own = key.slice(request.prefixBytes) as Key;
  return tables.sourceOf(own) ?? shapeOf(own);
}

/** Each word comes with the characters before it. What follows the last word stays with that. */
export const wordsOf = (shape: string): readonly string[] =>
  shape.match(/[^A-Za-z]*[A-Za-z]+(?:[^A-Za-z]+$)?/g) ?? [shape];

/** The shapes of the keys that a request is about. A commit is about all of its transaction's. */
function shapesOf(target: Target): readonly string[] {
  const { request, txn, commits } = target;
  const keys = commits && txn!.writes.size > 0 ? [...txn!.writes] : request.keys;
  return shapesOfKeys(target, keys);
}

/**
 * The sorts of a request at each level, from the coarsest to the finest. No one level suits all
 * programs: a common prefix makes all keys alike in their first word, and random names make them
 * all differ in their last.
 */
export function sortsOf(
  target: Target,
  { isConcurrent, isKnownKey }: Setting,
): readonly (readonly string[])[] {
  const { exchange, request, txn } = target;
  const { method } = exchange.call;
  const shapes = shapesOf(target);
  const byWords = WORD_COUNTS.map((count) =>
    shapes.map((shape) => `${method} ${wordsOf(shape).slice(0, count).join("")}`),
  );
  const reads = txn?.reads.map(({ start }) => start) ?? [];
  const sizes = [request.keys.length, txn?.writes.size ?? 0, reads.length].map(magnitudeOf);
  const outline = [method, ...sizes, txn?.hasDeleted, isConcurrent, isKnownKey].join();
  const keys = `${outline} ${shapes.join()} ${shapesOfKeys(target, reads).join()}`;
  const value = txn?.firstValue ?? valueOf(exchange.call.request);
  return [[outline], ...byWords, [keys], [`${method} ${shapeOf(value)}`]];
}

/** The beginning of the first value that a request writes. */
export function valueOf(request: object): string {
  const { pairs, mutations } = request as Partial<Record<string, readonly object[]>>;
  const { value } = (pairs?.[0] ?? mutations?.[0] ?? request) as { value?: Uint8Array };
  return String.fromCharCode(...(value?.subarray(0, MAX_VALUE_BYTES) ?? []));
}

/** Tells none, one, two and a few apart, but not ten from eleven. */
const magnitudeOf = (count: number): number => Math.ceil(Math.log2(1 + count));

function shapesOfKeys(target: Target, keys: readonly Key[]): readonly string[] {
  const shapes = keys
    .slice(0, MAX_KEYS)
    .map((key) => shapeOfKey(target, key))
    .map((shape) => shape.slice(0, END_BYTES) + shape.slice(END_BYTES).slice(-END_BYTES));
  return shapes.length === 0 ? [""] : [...new Set(shapes)].sort();
}

/** A name keeps its letters, as in `key#`. Any other word with a digit is an id. */
function maskWord(word: string): string {
  if (!/\d/.test(word)) return word;
  const name = /^([A-Za-z]+)\d+$/.exec(word)?.[1] ?? "";
  return /^[a-f]*$/.test(name) ? "#" : `${name}#`;
}
