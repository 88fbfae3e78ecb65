/** A store's part in deadlock detection. */
import type { StoreId } from "../../base/ids.ts";
import { type Detector, noDetector } from "../../concurrency/detector.ts";

export interface DeadlockState {
  /** Empty unless this store leads the first region. */
  readonly detector: Detector;
  readonly reporting: DeadlockReporting;
}

/** Times are monotonic. */
export interface DeadlockReporting {
  /** The detector's store according to PD, and when PD reported it. */
  readonly detectorHint: StoreId | undefined;
  readonly hintAt: number;
  /** The receiver and time of the last report of all waits. */
  readonly reportedTo: StoreId | undefined;
  readonly reportedAt: number;
}

export const noDeadlocks = (): DeadlockState => ({
  detector: noDetector(),
  reporting: {
    detectorHint: undefined,
    hintAt: Number.NEGATIVE_INFINITY,
    reportedTo: undefined,
    reportedAt: Number.NEGATIVE_INFINITY,
  },
});
