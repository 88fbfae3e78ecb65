/** The size estimates of the split checker. */
import type { LogIndex } from "../../base/ids.ts";
import * as tree from "../../base/tree.ts";
import type { Tree } from "../../base/tree.ts";

export interface Sizes {
  /** By `idKey` of the region. */
  readonly known: Tree<RegionSize>;
  /** Monotonic time at which the last round began. */
  readonly begunAt: number;
  /** In a round: regions up to this one are done. Undefined between rounds. */
  readonly done: number | undefined;
  /** Between rounds: the last region that was checked for having shrunk; undefined after all. */
  readonly rechecked: number | undefined;
}

/** An estimate. */
export interface RegionSize {
  readonly bytes: number;
  readonly keys: number;
  /** The replica's applied index and version at the estimate. */
  readonly applied: LogIndex;
  readonly version: number;
  /** The last edit of the manifest at that time. */
  readonly edit: number | undefined;
  /** In how many rounds a split was put off. */
  readonly delays: number;
}

export const noSizes = (): Sizes => ({
  known: tree.empty(),
  begunAt: Number.NEGATIVE_INFINITY,
  done: undefined,
  rechecked: 0,
});
