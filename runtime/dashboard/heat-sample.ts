/**
 * A sample is the load of the whole key space over one period, in at most 256 key ranges. It names
 * ranges by key, so it can be projected onto the regions that exist after splits and merges.
 */
import type { Key } from "../../engine/base/bytes.ts";
import type { HeatMetric } from "../../engine/placement/admin/dashboard-types.ts";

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
 * The load between each two of the ascending ranks `borders`. A range's load is divided evenly
 * among the regions that it overlaps now.
 */
export function project({ ranges }: Sample, axis: Axis, borders: readonly number[]): Load[] {
  const rows = borders.slice(1).map(zeroLoad);
  const ranks = ranges.map(({ start }) => rankOf(axis, start));
  let first = 0;
  ranges.forEach(({ load }, i) => {
    const from = ranks[i]!;
    const next = ranks[i + 1] ?? axis.starts.length;
    const endsAtBorder = axis.starts[next] === ranges[i + 1]?.start;
    const to = Math.max(from + 1, endsAtBorder ? next : next + 1);
    while (first < rows.length && borders[first + 1]! <= from) first += 1;
    for (let row = first; row < rows.length && borders[row]! < to; row++) {
      const overlap = Math.min(to, borders[row + 1]!) - Math.max(from, borders[row]!);
      addLoad(rows[row]!, load, overlap / (to - from));
    }
  });
  return rows;
}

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
  return { startMs: samples[0]!.startMs, endMs: samples.at(-1)!.endMs, ranges };
}

/** Returns the position of the region that holds `key`. */
function rankOf({ starts }: Axis, key: Key): number {
  let low = 0;
  let high = starts.length;
  while (high - low > 1) {
    const middle = (low + high) >>> 1;
    if (starts[middle]! <= key) low = middle;
    else high = middle;
  }
  return low;
}
