/**
 * Samples of requested keys, which show how the load is distributed within a region. Stores send
 * them in their heartbeats. This module pools the samples of several heartbeats, and chooses the
 * keys at which the dashboard's heat map divides a region into rows.
 */
import type { Key } from "../../engine/base/bytes.ts";
import { ceilMemcomparable } from "../../engine/base/memcomparable.ts";
import type { KeySample } from "../../engine/protocol/gen/pdpb.ts";
import { decodeBorder } from "./text.ts";

export type RequestKind = "reads" | "writes";

/** Sampled keys by kind of request. Within a kind, each stands for the same number of requests. */
export type KeySamples = Readonly<Record<RequestKind, readonly KeySample[]>>;

/** Samples, and the rates of the requests that they stand for. */
export interface WeighedSamples {
  readonly keys: KeySamples;
  readonly rates: Readonly<Record<RequestKind, number>>;
}

/** The most samples of each kind, both in one heartbeat and in one period of the heat map. */
export const MAX_KEY_SAMPLES = 256;
/** A longer key is cut to this length: 16 whole memcomparable groups, or 128 bytes when decoded. */
export const SAMPLED_KEY_BYTES = 144;
/**
 * If a prefix has more branches than rows, neighbouring branches share a row. With fewer rows than
 * this, they would be shared so unevenly that an even load shows stripes, so the prefix stays
 * whole.
 */
const MIN_ROWS_TO_JOIN = 5;

/** A key is hot if this share of the requests in view have it, and so many samples name it. */
const [HOT_SHARE, MIN_HOT_SAMPLES] = [0.1, 4];
/** Below this share of the samples, a key of large batches would be hot by chance. */
const MIN_SAMPLED_SHARE = 0.02;
const MAX_HOT_KEYS = 10;

/** Whether a sampled key may be only the beginning of the keys that were requested. */
export function isCut(key: Key): boolean {
  const decoded = decodeBorder(key);
  return decoded.length >= (decoded === key ? SAMPLED_KEY_BYTES : (SAMPLED_KEY_BYTES / 9) * 8);
}

/**
 * A request with n keys is sampled under each with a chance of 1/n, so a sample stands for n
 * requests that have its key. The other keys may begin alike, so a cut key counts once.
 */
export const requestsWithKey = ({ key, otherKeys }: KeySample): number =>
  otherKeys === 0 || isCut(key) ? 1 : 1 + otherKeys;

/** The hottest first. */
export function hotKeysAmong(samples: readonly KeySample[]): readonly Key[] {
  const needed = Math.max(MIN_HOT_SAMPLES, MIN_SAMPLED_SHARE * samples.length);
  return [...Map.groupBy(samples, ({ key }) => key)]
    .filter(([, own]) => own.length >= needed)
    .map(([key, own]) => [key, own.reduce((sum, one) => sum + requestsWithKey(one), 0)] as const)
    .filter(([, requests]) => requests >= HOT_SHARE * samples.length)
    .sort(([, a], [, b]) => b - a)
    .slice(0, MAX_HOT_KEYS)
    .map(([key]) => key);
}

/** Merges `parts` into one set of samples in key order, weighing each part by its rates. */
export function poolSamples(parts: readonly WeighedSamples[]): KeySamples {
  return { reads: poolKind(parts, "reads"), writes: poolKind(parts, "writes") };
}

/**
 * Divides the ascending, distinct `keys` into at most `most` rows, and returns the borders between
 * the rows. The keys branch at the first byte in which they differ, and each branch is divided
 * again with an equal share of the rows. Dividing by load instead would give all rows one colour,
 * and so hide the hot range.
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
 * The border at which the branch of `key` begins: its prefix through the byte at `depth`. If the
 * cut would fall in anything but printable ASCII, the border is the whole key, because a part of a
 * tuple element or of a character cannot be displayed.
 */
function borderBefore(key: Key, depth: number): Key {
  const whole = decodeBorder(key);
  const prefix = key.slice(0, depth + 1) as Key;
  const border = whole === key ? prefix : ceilMemcomparable(prefix);
  return /^[ -~]*$/.test(whole.slice(decodeBorder(border).length - 1)) ? border : key;
}
