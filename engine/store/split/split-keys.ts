/** Chooses the split keys of an oversized region from size estimates. */
import { EMPTY_KEY, type Key } from "../../base/bytes.ts";
import { ceilMemcomparable, decodeMemcomparable } from "../../base/memcomparable.ts";
import { borderAt } from "../../region/borders.ts";
import { splitKeys } from "../../region/split.ts";
import type { SizeEstimate } from "../../storage/lsm/size-estimates.ts";
import type { ReadView } from "../../storage/table/cache.ts";
import type { ColumnFamily } from "../../storage/types.ts";
import type { SizeLimit } from "../types.ts";
import { type RegionData, wholeKeyFrom } from "./whole-keys.ts";

/** What is added up of size estimates. */
export type Measure = (estimate: SizeEstimate) => number;

export const sumOf = (estimates: readonly SizeEstimate[], measure: Measure): number =>
  estimates.reduce((sum, estimate) => sum + measure(estimate), 0);

export const bytesOf: Measure = ({ bytes }) => bytes;

/** Each version of a user's key has a record in `write`; raw keys are in `default` alone. */
export function keysOf(estimates: readonly SizeEstimate[]): Measure {
  const countedIn =
    (family: ColumnFamily): Measure =>
    ({ cf, entries }) =>
      cf === family ? entries : 0;
  const [raw, versions] = [countedIn("default"), countedIn("write")];
  return sumOf(estimates, raw) > sumOf(estimates, versions) ? raw : versions;
}

/** Up to `most` stored keys that divide the region by the first of `limits` that allows any. */
export function splitKeysBySize(
  data: RegionData,
  tables: ReadView,
  estimates: readonly SizeEstimate[],
  measure: Measure,
  limits: readonly SizeLimit[],
  most: number,
): readonly Key[] {
  const lists = candidatesOf(data, estimates);
  for (const limit of limits) {
    for (const candidates of lists) {
      const chosen = chooseSplitKeys(candidates, estimates, measure, limit, most);
      const whole = chosen.flatMap((border) => wholeKeyFrom(data, tables, border) ?? []);
      const keys = splitKeys(data.region, whole);
      if (keys.length > 0 || tables.reads.hasMissed) return keys;
    }
  }
  return [];
}

/**
 * Lists of ascending borders within `region` at which size estimates begin, the preferred list
 * first. Clients decode borders, so raw ones are only for keys that no encoded key separates.
 */
function candidatesOf(
  { region, isRaw }: RegionData,
  estimates: readonly SizeEstimate[],
): readonly (readonly Key[])[] {
  const starts = estimates.map(({ start }) => start);
  if (isRaw) return [splitKeys(region, starts)];
  return [ceilMemcomparable, borderAt].map((round) => splitKeys(region, starts.map(round)));
}

/**
 * Selects up to `most` of the ascending `candidates`, at least `target` apart and with `max -
 * target` after the last. An estimate that spans a boundary counts for the right side, so that
 * every split removes at least the size that was counted.
 */
export function chooseSplitKeys(
  candidates: readonly Key[],
  estimates: readonly SizeEstimate[],
  measure: Measure,
  { max, target }: SizeLimit,
  most: number,
): readonly Key[] {
  const byEnd = [...estimates].sort((a, b) => compareEnds(a.end, b.end));
  const boundaries: Key[] = [];
  let before = 0;
  let behind = sumOf(estimates, measure);
  let passed = 0;
  for (const key of candidates) {
    for (; passed < byEnd.length; passed++) {
      const estimate = byEnd[passed]!;
      if (estimate.end === EMPTY_KEY || estimate.end > key) break;
      before += measure(estimate);
      behind -= measure(estimate);
    }
    if (before < target || behind < max - target) continue;
    boundaries.push(key);
    if (boundaries.length === most) break;
    before = 0;
  }
  return boundaries;
}

/** The key in the middle of the data, without its timestamp. */
export function middleKey(estimates: readonly SizeEstimate[], measure: Measure): Key {
  let remaining = sumOf(estimates, measure) / 2;
  const ascending = estimates.toSorted((a, b) => compareEnds(a.end, b.end));
  const key =
    ascending.find((estimate) => (remaining -= measure(estimate)) <= 0)?.start ?? EMPTY_KEY;
  const decoded = decodeMemcomparable(key);
  return decoded.ok ? (key.slice(0, decoded.end) as Key) : key;
}

/** An empty end sorts last. */
const compareEnds = (a: Key, b: Key): number =>
  a === b ? 0 : a !== EMPTY_KEY && (b === EMPTY_KEY || a < b) ? -1 : 1;
