/** The progress of a clean stop. */
import * as tree from "../../base/tree.ts";

export interface Drain {
  /** Leader transfers begun, by `idKey` of the region. */
  readonly attempts: tree.Tree<number>;
  readonly isDone: boolean;
}
