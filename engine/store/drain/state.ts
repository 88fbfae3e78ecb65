/** The progress of a clean stop. */
import type { RegionId } from "../../base/ids.ts";
import * as tree from "../../base/tree.ts";

export interface Drain {
  /** Leader transfers begun, by `idKey` of the region. */
  readonly attempts: tree.Tree<number>;
  /** The regions that the store led at the start, and how many of them it has woken. */
  readonly leaders: readonly RegionId[];
  readonly woken: number;
  readonly isDone: boolean;
}
