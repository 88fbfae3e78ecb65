/**
 * Moves borders to stored keys. Programs such as KubeBrain parse the borders of regions, because
 * TiKV splits by size only at such keys. Size estimates have shortened ones.
 */
import type { Key } from "../../base/bytes.ts";
import { decodeMemcomparable, isEncodedKey } from "../../base/memcomparable.ts";
import type { Region } from "../../protocol/gen/metapb.ts";
import { borderAt, isDecodable } from "../../region/borders.ts";
import { firstKeyIn } from "../../storage/lsm/first-key.ts";
import { mayHaveAny } from "../../storage/lsm/size-estimates.ts";
import type { Stack } from "../../storage/lsm/types.ts";
import type { ReadView } from "../../storage/table/cache.ts";

/** The data of a region, as the choice of its split keys sees it. */
export interface RegionData {
  readonly stack: Stack;
  readonly region: Region;
  /** True if no client decodes its borders. */
  readonly isRaw: boolean;
}

export function regionData(stack: Stack, region: Region, keepsRawKeys: boolean): RegionData {
  const range = { start: region.startKey, end: region.endKey };
  // Each value of a transaction has a lock or a record in `write`.
  const isRaw =
    keepsRawKeys && !mayHaveAny(stack, "write", range) && !mayHaveAny(stack, "lock", range);
  return { stack, region, isRaw };
}

/**
 * The first stored key from `border` on, without its timestamp. It is undefined if the region has
 * none. A border that clients can decode is not moved to a raw key, which they could not.
 */
export function wholeKeyFrom(data: RegionData, tables: ReadView, border: Key): Key | undefined {
  const stored = firstKeyIn(data.stack, tables, { start: border, end: data.region.endKey });
  if (stored === undefined || data.isRaw) return stored;
  const decoded = decodeMemcomparable(stored);
  if (decoded.ok && isEncodedKey(stored)) return stored.slice(0, decoded.end) as Key;
  return isDecodable(border) ? border : borderAt(stored);
}
