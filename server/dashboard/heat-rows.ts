/** Chooses the rows of a heat map: groups of regions, or parts of them where they are few. */
import { EMPTY_KEY, type Key, keyAfter, keyToBytes } from "../../engine/base/bytes.ts";
import type { KeyRange } from "../../engine/base/range.ts";
import type { KeySample } from "../../engine/protocol/gen/pdpb.ts";
import { type Axis, MAX_ROWS, rankOf } from "./heat-sample.ts";
import { bordersAmong, hotKeysAmong } from "./key-samples.ts";

export interface Rows {
  /** The regions in view are divided at `inner`. Each part has the id of its region. */
  readonly axis: Axis;
  /** The rank on `axis` at which each row starts, and that at which the last ends. */
  readonly borders: readonly number[];
  /** The borders that are no region's. */
  readonly inner: ReadonlySet<Key>;
}

/** The regions in view share this many rows. The sampled keys would not fill more. */
const MAX_INNER_ROWS = 48;
/** With more regions in view, a row is several regions, so a hot key cannot have its own. */
const MAX_REGIONS_FOR_HOT_KEYS = 96;
/** The bound of a zoom is cut to this length, and then stands for all keys that begin with it. */
const BOUND_BYTES = 192;

export const boundOf = (key: Key): string =>
  keyToBytes(key.slice(0, BOUND_BYTES) as Key).toBase64({
    alphabet: "base64url",
    omitPadding: true,
  });

/**
 * The rows between two bounds, of which an empty one is none. Without `sampledKeys`, rows are whole
 * regions. All rows but the last have the same number of regions, so that their sums compare.
 */
export function rowsOf(
  regions: Axis,
  from: Key,
  to: Key,
  sampledKeys?: () => readonly KeySample[],
): Rows {
  const { start, end } = rangeOf(regions, from, to);
  const inner = new Set(
    sampledKeys === undefined ? [] : innerBorders(regions, start, end, sampledKeys),
  );
  const axis = dividedAt(regions, inner);
  const [first, last] = ranksOf(axis, start, end);
  const borders: number[] = [];
  const step = Math.ceil((last - first) / MAX_ROWS);
  for (let rank = first; rank < last; rank += step) borders.push(rank);
  return { axis, borders: [...borders, last], inner };
}

/** Only a region's border is long enough to be cut. The range is widened to all that it may be. */
function rangeOf({ starts }: Axis, from: Key, to: Key): KeyRange {
  const start =
    from.length < BOUND_BYTES ? from : (starts.find((key) => key.startsWith(from)) ?? from);
  const end = to.length < BOUND_BYTES ? to : (starts.findLast((key) => key.startsWith(to)) ?? to);
  return { start, end: end > start ? end : EMPTY_KEY };
}

/** The rank of the first region that meets a range, and the rank after the last. */
function ranksOf(axis: Axis, start: Key, end: Key): readonly [number, number] {
  if (end === EMPTY_KEY) return [rankOf(axis, start), axis.starts.length];
  const last = rankOf(axis, end);
  return [rankOf(axis, start), axis.starts[last] === end ? last : last + 1];
}

function innerBorders(
  regions: Axis,
  start: Key,
  end: Key,
  sampledKeys: () => readonly KeySample[],
): Key[] {
  const [first, last] = ranksOf(regions, start, end);
  const most = Math.floor(MAX_INNER_ROWS / (last - first));
  const borders = [start, end];
  const samples =
    last - first > MAX_REGIONS_FOR_HOT_KEYS
      ? []
      : sampledKeys().filter(({ key }) => key >= start && (end === EMPTY_KEY || key < end));
  for (const key of hotKeysAmong(samples)) borders.push(key, keyAfter(key));
  const byRank = new Map<number, Key[]>();
  for (const key of [...new Set(samples.map((one) => one.key))].sort()) {
    const rank = rankOf(regions, key);
    if (byRank.get(rank)?.push(key) === undefined) byRank.set(rank, [key]);
  }
  for (const within of byRank.values()) borders.push(...bordersAmong(within, most));
  return borders.filter((key) => key > (regions.starts[rankOf(regions, key)] ?? key));
}

function dividedAt(regions: Axis, keys: ReadonlySet<Key>): Axis {
  if (keys.size === 0) return regions;
  const [starts, ids] = [[...regions.starts], [...regions.ids]];
  for (const key of [...keys].sort().reverse()) {
    const rank = rankOf(regions, key);
    starts.splice(rank + 1, 0, key);
    ids.splice(rank + 1, 0, regions.ids[rank]!);
  }
  return { starts, ids };
}
