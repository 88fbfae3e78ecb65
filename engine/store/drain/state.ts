/** The progress of a clean stop. */
import * as tree from "../../base/tree.ts";

export interface Drain {
  /** Leader transfers begun, by `idKey` of the region. */
  readonly attempts: tree.Tree<number>;
  /** Absent until a heartbeat that announces the stop has ended. */
  readonly ranks?: Ranks;
  readonly isDone: boolean;
}

/** The placement rules' order of the stores as leaders. The lowest rank is the best. */
export interface Ranks {
  /** By store: the index of its rank. */
  readonly columns: ReadonlyMap<number, number>;
  /** By the start of a key range. */
  readonly ranges: tree.Tree<readonly number[]>;
}
