/**
 * A sample is the load of the whole key space over one period, in at most 256 key ranges. It names
 * ranges by key, so it can be projected onto the regions that exist after splits and merges.
 */
import { type Key, keyAfter } from "../../engine/base/bytes.ts";
import type { HeatMetric } from "../../engine/placement/admin/dashboard-types.ts";
import type { KeySample } from "../../engine/protocol/gen/pdpb.ts";
import { type KeySamples, poolSamples, type RequestKind, requestsWithKey } from "./key-samples.ts";

export const METRICS: readonly HeatMetric[] = [
  "reads",
  "readBytes",
  "writes",
  "writeBytes",
  "size",
];

/** One number for each of `METRICS`. */
export type Load = number[];

export interface Sample {
  /** Wall-clock time. */
  readonly startMs: number;
  readonly endMs: number;
  /** Each range ends where the next starts. */
  readonly ranges: readonly { readonly start: Key; readonly load: Load }[];
  /** In key order. */
  readonly keys: KeySamples;
}

/** The start keys and ids of all regions, in key order. A region's index is its rank. */
export interface Axis {
  readonly starts: readonly Key[];
  readonly ids: readonly number[];
}

/** The regions from `rank` up to the next segment's. */
export interface Segment {
  readonly rank: number;
  readonly load: Load;
}

export const MAX_ROWS = 128;
const MAX_RANGES = 256;
/** Per metric, so many of the busiest segments keep both their borders. */
const PEAKS = Math.floor((MAX_RANGES - MAX_ROWS) / (2 * METRICS.length));

/** Fewer samples say too little about a range, unless they are most of its requests. */
const MIN_KEYS = 8;
/** The places in a `Load` of the requests of each kind, and of their bytes. */
const PLACES: readonly { kind: RequestKind; requests: number; bytes: number }[] = [
  { kind: "reads", requests: METRICS.indexOf("reads"), bytes: METRICS.indexOf("readBytes") },
  { kind: "writes", requests: METRICS.indexOf("writes"), bytes: METRICS.indexOf("writeBytes") },
];

export const zeroLoad = (): Load => METRICS.map(() => 0);

export function addLoad(sum: Load, load: Load, factor: number = 1): void {
  for (let i = 0; i < load.length; i++) sum[i]! += load[i]! * factor;
}

/** The number of regions between the borders that every sample has. */
export const strideOf = (regions: number): number =>
  regions <= MAX_RANGES ? 1 : Math.ceil(regions / MAX_ROWS);

/** Joins all but the busiest segments. One must start at every multiple of the stride. */
export function toRanges(segments: readonly Segment[], { starts }: Axis): Sample["ranges"] {
  const kept = new Set<number>();
  for (const metric of METRICS.keys()) {
    const peaks: { readonly index: number; readonly density: number }[] = [];
    segments.forEach(({ rank, load }, index) => {
      const density = load[metric]! / ((segments[index + 1]?.rank ?? starts.length) - rank);
      if (density <= (peaks[PEAKS - 1]?.density ?? 0)) return;
      peaks.push({ index, density });
      peaks.sort((a, b) => b.density - a.density).splice(PEAKS);
    });
    for (const { index } of peaks) kept.add(index).add(index + 1);
  }
  const stride = strideOf(starts.length);
  const ranges: Sample["ranges"][number][] = [];
  segments.forEach(({ rank, load }, index) => {
    if (rank % stride === 0 || kept.has(index) || segments.length <= MAX_RANGES) {
      ranges.push({ start: starts[rank]!, load: zeroLoad() });
    }
    addLoad(ranges.at(-1)!.load, load);
  });
  return ranges;
}

/**
 * The load between each two of the ascending ranks `borders`. A range's load is divided as its
 * sampled keys are, or else evenly among the regions that it overlaps now. A row of one key gets
 * all requests that have the key.
 */
export function project(sample: Sample, axis: Axis, borders: readonly number[]): Load[] {
  const { ranges, keys } = sample;
  const seconds = (sample.endMs - sample.startMs) / 1000;
  const rows = borders.slice(1).map(zeroLoad);
  const ranks = ranges.map(({ start }) => rankOf(axis, start));
  const passed = { reads: 0, writes: 0 };
  let first = 0;
  ranges.forEach(({ load }, i) => {
    const end = ranges[i + 1]?.start;
    const from = ranks[i]!;
    const next = ranks[i + 1] ?? axis.starts.length;
    const to = Math.max(from + 1, axis.starts[next] === end ? next : next + 1);
    while (first < rows.length && borders[first + 1]! <= from) first += 1;
    const isBeforeEnd = (one: KeySample | undefined): boolean =>
      one !== undefined && (end === undefined || one.key < end);
    const even = [...load];
    for (const { kind, requests, bytes } of PLACES) {
      const all = keys[kind];
      const begin = passed[kind];
      while (isBeforeEnd(all[passed[kind]])) passed[kind] += 1;
      const within = all.slice(begin, passed[kind]);
      // The heartbeats of a sample may cover less time than the sample does.
      const needed = Math.min(MIN_KEYS, (load[requests]! * seconds) / 2);
      if (within.length === 0 || within.length < needed) continue;
      even[requests] = even[bytes] = 0;
      const allBytes = within.reduce((sum, one) => sum + one.bytes, 0);
      let row = first;
      for (const one of within) {
        const rank = rankOf(axis, one.key);
        while (row < rows.length && borders[row + 1]! <= rank) row += 1;
        if (row === rows.length || rank < borders[row]!) continue;
        const isAlone =
          axis.starts[borders[row]!] === one.key &&
          axis.starts[borders[row + 1]!] === keyAfter(one.key);
        const share = (load[requests]! * (isAlone ? requestsWithKey(one) : 1)) / within.length;
        const sum = rows[row]![requests]! + share;
        rows[row]![requests] = isAlone ? Math.min(sum, load[requests]!) : sum;
        rows[row]![bytes]! += (load[bytes]! * one.bytes) / (allBytes || 1);
      }
    }
    for (let row = first; row < rows.length && borders[row]! < to; row++) {
      const overlap = Math.min(to, borders[row + 1]!) - Math.max(from, borders[row]!);
      addLoad(rows[row]!, even, overlap / (to - from));
    }
  });
  return rows;
}

/** The rates of the requests in a load. */
export const ratesOf = (load: Load): Record<RequestKind, number> => ({
  reads: load[METRICS.indexOf("reads")]!,
  writes: load[METRICS.indexOf("writes")]!,
});

/** The mean of consecutive samples. */
export function mergeSamples(samples: readonly Sample[], axis: Axis): Sample {
  const count = axis.starts.length;
  const ranks = new Set(samples.flatMap(({ ranges }) => ranges.map((r) => rankOf(axis, r.start))));
  for (let rank = 0; rank < count; rank += strideOf(count)) ranks.add(rank);
  const borders = [...ranks, count].sort((a, b) => a - b);
  const segments = borders.slice(0, -1).map((rank) => ({ rank, load: zeroLoad() }));
  for (const sample of samples) {
    project(sample, axis, borders).forEach((load, i) => {
      addLoad(segments[i]!.load, load, 1 / samples.length);
    });
  }
  const ranges = toRanges(segments, axis);
  const parts = samples.map((sample) => {
    const total = zeroLoad();
    for (const { load } of sample.ranges) addLoad(total, load);
    return { keys: sample.keys, rates: ratesOf(total) };
  });
  const keys = poolSamples(parts);
  return { startMs: samples[0]!.startMs, endMs: samples.at(-1)!.endMs, ranges, keys };
}

/** Returns the position of the region that holds `key`. */
export function rankOf({ starts }: Axis, key: Key): number {
  let low = 0;
  let high = starts.length;
  while (high - low > 1) {
    const middle = (low + high) >>> 1;
    if (starts[middle]! <= key) low = middle;
    else high = middle;
  }
  return low;
}
