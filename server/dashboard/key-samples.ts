/** Samples of requested keys, which show how the load is distributed within a region. */
import type { Key } from "../../engine/base/bytes.ts";
import { ceilMemcomparable } from "../../engine/base/memcomparable.ts";
import type { KeySample } from "../../engine/protocol/gen/pdpb.ts";
import { decodeBorder } from "./text.ts";

export type RequestKind = "reads" | "writes";

/** The samples of one kind each stand for the same number of requests. */
export type KeySamples = Readonly<Record<RequestKind, readonly KeySample[]>>;

/** Samples, and the rates of the requests that they stand for. */
export interface WeighedSamples {
  readonly keys: KeySamples;
  readonly rates: Readonly<Record<RequestKind, number>>;
}

/** For each kind, in a heartbeat and in a period of the heat map. */
export const MAX_KEY_SAMPLES = 256;
/** A longer key is cut. This is a whole number of memcomparable groups, 128 bytes when decoded. */
export const SAMPLED_KEY_BYTES = 144;
/** Fewer rows would join the branches of a prefix so unevenly that even load shows stripes. */
const MIN_ROWS_TO_JOIN = 5;

/** One sample of all `parts`, in key order. */
export function poolSamples(parts: readonly WeighedSamples[]): KeySamples {
  return { reads: poolKind(parts, "reads"), writes: poolKind(parts, "writes") };
}

/**
 * Divides the ascending, distinct `keys` into at most `most` rows, by their prefixes. Rows of equal
 * load would all have one colour, and so would hide the hot range. Returns the borders between
 * rows.
 */
export function bordersAmong(keys: readonly Key[], most: number): readonly Key[] {
  if (keys.length < 2 || most < 2) return [];
  const [first, last] = [keys[0]!, keys.at(-1)!];
  let depth = 0;
  while (first[depth] === last[depth]) depth += 1;
  const branches: Key[][] = [];
  for (const key of keys) {
    const branch = branches.at(-1);
    if (branch !== undefined && branch[0]![depth] === key[depth]) branch.push(key);
    else branches.push([key]);
  }
  const step = Math.ceil(branches.length / most);
  if (step > 1 && most < MIN_ROWS_TO_JOIN) return [];
  return branches.flatMap((branch, i) => [
    ...(i > 0 && i % step === 0 ? [borderBefore(branch[0]!, depth)] : []),
    ...bordersAmong(branch, Math.floor(most / branches.length)),
  ]);
}

/** Systematic resampling: takes a sample each time that the sum of the weights passes a step. */
function poolKind(parts: readonly WeighedSamples[], kind: RequestKind): readonly KeySample[] {
  const used = parts.filter(({ keys, rates }) => keys[kind].length > 0 && rates[kind] > 0);
  const count = used.reduce((sum, { keys }) => sum + keys[kind].length, 0);
  const step =
    used.reduce((sum, { rates }) => sum + rates[kind], 0) / Math.min(count, MAX_KEY_SAMPLES);
  const pooled: KeySample[] = [];
  let weight = step / 2;
  for (const { keys, rates } of used) {
    for (const sample of keys[kind]) {
      for (weight += rates[kind] / keys[kind].length; weight >= step; weight -= step)
        pooled.push(sample);
    }
  }
  return pooled.sort((a, b) => Number(a.key > b.key) - Number(a.key < b.key));
}

/**
 * The prefix of `key` up to the byte at `depth`. A part of a tuple or a character is unreadable.
 */
function borderBefore(key: Key, depth: number): Key {
  const whole = decodeBorder(key);
  const prefix = key.slice(0, depth + 1) as Key;
  const border = whole === key ? prefix : ceilMemcomparable(prefix);
  return /^[ -~]*$/.test(whole.slice(decodeBorder(border).length - 1)) ? border : key;
}
