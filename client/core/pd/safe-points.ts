import type { Timestamp } from "../../../engine/base/timestamp.ts";

/** The safe points of garbage collection. */
export interface SafePoints {
  /** No read and no new transaction may be below it. */
  readonly transaction: Timestamp;
  /** At most `transaction`. Versions that no read at or above it sees are garbage. */
  readonly garbage: Timestamp;
}
