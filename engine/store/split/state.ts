/** The size estimates of the split checker. */
import type { Key } from "../../base/bytes.ts";
import type { LogIndex } from "../../base/ids.ts";
import * as idMap from "../../base/id-map.ts";
import type { UncompressedBytes } from "../../base/sizes.ts";

export interface Sizes {
  /** The known size of each region. */
  readonly known: idMap.IdMap<RegionSize>;
  /** Monotonic time at which the last round began. */
  readonly begunAt: number;
  /** In a round: regions up to this one are done. Undefined between rounds. */
  readonly done: number | undefined;
  /** Between rounds: the last region that was checked for having shrunk; undefined after all. */
  readonly rechecked: number | undefined;
  /** At most one for each region whose reader of split keys waits for the disk. */
  readonly waiting: readonly WaitingSplit[];
}

/** A split that was asked for outside the checker's rounds, at that version of its region. */
export interface WaitingSplit {
  readonly region: number;
  readonly version: number;
  readonly request:
    | { readonly type: "by_size"; readonly targetBytes: number; readonly atOnce: number }
    | { readonly type: "near"; readonly keys: readonly Key[] };
}

/** An estimate. */
export interface RegionSize {
  readonly bytes: UncompressedBytes;
  readonly keys: number;
  /** The replica's applied index and version at the estimate. */
  readonly applied: LogIndex;
  readonly version: number;
  /** The last edit of the manifest at that time. */
  readonly edit: number | undefined;
  /** In how many rounds a split was put off. */
  readonly delays: number;
  /** If it was far too large and had no split key: the key in the middle of its data. */
  readonly largeKey: Key | undefined;
}

export const noSizes = (): Sizes => ({
  known: idMap.empty(),
  begunAt: Number.NEGATIVE_INFINITY,
  done: undefined,
  rechecked: 0,
  waiting: [],
});
