/** The status of a transaction according to the write records of one key. */
import type { Key } from "../../base/bytes.ts";
import { type Timestamp, ZERO_TIMESTAMP } from "../../base/timestamp.ts";
import type { MvccReader } from "../read/reader.ts";
import { type Write, isChange } from "../record/write.ts";

export type TxnStatus =
  | { readonly type: "committed"; readonly commitTs: Timestamp }
  | { readonly type: "rolled_back" }
  /**
   * No record. `overlapped` is another transaction's record whose commit ts equals the start ts,
   * where the rollback record would go.
   */
  | { readonly type: "unknown"; readonly overlapped: OverlappedWrite | undefined };

export interface OverlappedWrite {
  readonly write: Write;
  /** The commit ts of the next put or delete; 0 if there is none. */
  readonly gcFence: Timestamp;
}

/** The status of transaction `startTs` on an encoded key. */
export function txnStatusOf(reader: MvccReader, key: Key, startTs: Timestamp): TxnStatus {
  const versions = reader.versions(key);
  let gcFence = ZERO_TIMESTAMP;
  // The commit record can be at any timestamp above the start ts, so scan down to the start ts.
  for (let version = versions.newest(); version !== undefined; version = versions.older()) {
    const { commitTs, write } = version;
    if (write.startTs === startTs) {
      return write.type === "rollback" ? { type: "rolled_back" } : { type: "committed", commitTs };
    }
    if (commitTs === startTs) {
      return write.overlappedRollback
        ? { type: "rolled_back" }
        : { type: "unknown", overlapped: { write, gcFence } };
    }
    if (commitTs < startTs) break;
    if (isChange(write)) gcFence = commitTs;
  }
  return { type: "unknown", overlapped: undefined };
}

/** Whether a write record at `commitTs` says that the transaction `startTs` rolled back. */
export const recordsRollback = (commitTs: Timestamp, write: Write, startTs: Timestamp): boolean =>
  commitTs === startTs && (write.type === "rollback" || write.overlappedRollback);
