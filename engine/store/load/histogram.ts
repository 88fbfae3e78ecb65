/**
 * How the work of a region is distributed over its keys, and where to split it. The oldest samples
 * give the possible split keys, and only the later ones are weighed. So a split key is known to
 * divide requests that came after it, and ascending keys fall into one bucket, as a hot key does.
 */
import { EMPTY_KEY, type Key } from "../../base/bytes.ts";
import { borderAt } from "../../region/borders.ts";
import type { Weigh } from "./samples.ts";
import type { Hotspot, Sample } from "./state.ts";

export interface Histogram {
  /** Ascending. Bound `i` lies between the buckets `i` and `i + 1`. */
  readonly bounds: readonly Key[];
  readonly buckets: readonly number[];
  readonly total: number;
  /** The samples that were weighed. */
  readonly samples: readonly Sample[];
  readonly weigh: Weigh;
}

export interface SplitPlan {
  readonly keys: readonly Key[];
  /** The busiest part's fraction of the work. */
  readonly largestShare: number;
  /** The work after the split, divided by the work before it. */
  readonly cost: number;
}

/** Keys that no split divides, and their fraction of the work. */
export interface Bucket extends Omit<Hotspot, "regionId"> {
  readonly share: number;
}

/** The positions of a bucket's samples among all, ascending. */
type Members = readonly number[];

const OLDEST_FRACTION = 1 / 4;
/** Random keys put three samples into a bucket. So many are of one key or of a sequence. */
const LARGE_BUCKET = 16;

/** `all` is in the order of arrival. `round` makes a border of a key. */
export function histogramOf(
  all: readonly Sample[],
  weigh: Weigh,
  round: (key: Key) => Key = borderAt,
): Histogram {
  const oldest = all.slice(0, Math.ceil(all.length * OLDEST_FRACTION));
  const samples = all.slice(oldest.length);
  const keys = new Set<Key>();
  for (const { key, first } of oldest) keys.add(key).add(first);
  const possible = [...new Set(Array.from(keys, round))]
    .filter((key) => key !== EMPTY_KEY)
    .sort(compareKeys);
  const members = zeros(possible.length + 1).map((): number[] => []);
  samples.forEach(({ key }, at) => members[bucketOf(possible, key)]!.push(at));
  const isKept = outsideQueues(members, samples);
  const buckets = [0];
  members.forEach((bucket, i) => {
    // Sums of whole numbers are exact.
    for (const at of bucket) buckets[buckets.length - 1]! += Math.round(weigh(samples[at]!, 1));
    if (isKept[i] === true) buckets.push(0);
  });
  const total = buckets.reduce((sum, work) => sum + work);
  return { bounds: possible.filter((_, i) => isKept[i]), buckets, total, samples, weigh };
}

/** For each bound, the work of the requests with keys on both sides. */
function crossingWork({ bounds, samples, weigh }: Histogram): readonly number[] {
  const crossing = zeros(bounds.length + 1);
  for (const sample of samples) {
    if (sample.first === sample.last) continue;
    const work = Math.round(weigh(sample, 1));
    crossing[bucketOf(bounds, sample.first)]! += work;
    crossing[bucketOf(bounds, sample.last)]! -= work;
  }
  return runningSums(crossing);
}

/**
 * False for each bound between the head and the tail of a queue. The head would pass such a split
 * key, and the next region would then be split in turn.
 */
function outsideQueues(
  buckets: readonly Members[],
  samples: readonly Sample[],
): readonly boolean[] {
  const isSequence = (bucket: Members): boolean =>
    bucket.length >= LARGE_BUCKET &&
    describe(bucket.map((at) => samples[at]!)).kind === "ascending";
  // The keys within a queue are used only while its head or its tail passes them.
  const isInSteadyUse = (bucket: Members): boolean =>
    bucket.length > 0 && bucket.at(-1)! - bucket[0]! > samples.length / 2;
  const has = (bucket: Members, wanted: Sample["mutation"]): boolean =>
    isInSteadyUse(bucket.filter((at) => samples[at]!.mutation === wanted));
  // A head deletes what the tail puts, reads it in order, or scans for it from a fixed key.
  const isHead = (bucket: Members, tail: Members): boolean => {
    if (bucket.length < LARGE_BUCKET) return false;
    // If both buckets have both kinds of mutation, they are whole queues under two prefixes.
    if (has(bucket, "put")) return has(bucket, "delete") && !has(tail, "delete");
    return isSequence(bucket) || bucket.some((at) => samples[at]!.type === "scan");
  };
  const isKept = buckets.slice(1).map(() => true);
  let tail: number | undefined;
  for (let i = buckets.length - 1; i >= 0; i--) {
    const bucket = buckets[i]!;
    if (bucket.length === 0) continue;
    if (tail !== undefined && (!isInSteadyUse(bucket) || isHead(bucket, buckets[tail]!)))
      isKept.fill(false, i, tail);
    else tail = isSequence(bucket) && has(bucket, "put") ? i : undefined;
  }
  return isKept;
}

/** Divides the work into about `wanted` equal parts, or fewer if one bucket has much of it. */
export function planSplit(histogram: Histogram, wanted: number): SplitPlan {
  const { bounds, buckets, total, samples, weigh } = histogram;
  const parts = Math.min(wanted, Math.ceil((2 * total) / Math.max(...buckets)));
  const keys = chooseBounds(histogram, parts).map((bound) => bounds[bound]!);
  const works = zeros(keys.length + 1);
  let after = 0;
  for (const sample of samples) {
    const spanned = bucketOf(keys, sample.last) - bucketOf(keys, sample.first) + 1;
    const work = Math.round(weigh(sample, Math.min(spanned, sample.keys)));
    works[bucketOf(keys, sample.key)]! += work;
    after += work;
  }
  return { keys, largestShare: Math.max(...works) / after, cost: after / total };
}

function chooseBounds(histogram: Histogram, parts: number): number[] {
  const { bounds, buckets, total } = histogram;
  const crossing = crossingWork(histogram);
  const below = runningSums(buckets);
  const partWork = total / parts;
  const chosen: number[] = [];
  const add = (bound: number): void => {
    const previous = below[chosen.at(-1) ?? -1] ?? 0;
    const work = below[bound] ?? 0;
    if (Math.min(work - previous, total - work) >= partWork / 4) chosen.push(bound);
  };
  for (let part = 1; part < parts; part++) {
    const goal = part * partWork;
    const distance = (bound: number): number => Math.abs((below[bound] ?? 0) - goal);
    const near = [...bounds.keys()]
      .filter((bound) => distance(bound) <= partWork / 2)
      .sort((a, b) => distance(a) - distance(b));
    // A less even split is better if it divides far fewer transactions.
    const fewest = Math.min(...near.map((bound) => crossing[bound]!));
    const best = near.find((bound) => crossing[bound]! <= 2 * fewest);
    const bucket = below.findIndex((work) => work > goal);
    const isInLargeBucket = Math.min(distance(bucket - 1), distance(bucket)) > partWork / 4;
    if (best !== undefined && (best !== near[0] || !isInLargeBucket)) {
      add(best);
    } else {
      // A large bucket gets a part of its own.
      add(bucket - 1);
      add(bucket);
    }
  }
  return chosen;
}

export function bucketsAbove(histogram: Histogram, leastShare: number): readonly Bucket[] {
  const { bounds, buckets, total, samples } = histogram;
  return buckets.flatMap((work, i) => {
    if (work <= leastShare * total) return [];
    const within = samples.filter(({ key }) => bucketOf(bounds, key) === i);
    return { ...describe(within), share: work / total };
  });
}

function describe(bucket: readonly Sample[]): Omit<Bucket, "share"> {
  const sorted = bucket.toSorted((a, b) => compareKeys(a.key, b.key));
  const { key: median, isRaw } = sorted[bucket.length >> 1]!;
  const isOneKey = 2 * bucket.filter(({ key }) => key === median).length > bucket.length;
  return { kind: isOneKey ? "hot_key" : "ascending", key: median, isRaw };
}

export const compareKeys = (a: Key, b: Key): number => (a < b ? -1 : a > b ? 1 : 0);

/** The number of `bounds` that are at most `key`. */
function bucketOf(bounds: readonly Key[], key: Key): number {
  let low = 0;
  let high = bounds.length;
  while (low < high) {
    const middle = (low + high) >>> 1;
    if (bounds[middle]! <= key) low = middle + 1;
    else high = middle;
  }
  return low;
}

const zeros = (length: number): number[] => Array<number>(length).fill(0);

function runningSums(values: readonly number[]): readonly number[] {
  let sum = 0;
  return values.map((value) => (sum += value));
}
