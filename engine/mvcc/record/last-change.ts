/**
 * A pointer from a record that changes no value (a lock, or a `lock` write record) to the key's
 * last put or delete. A read jumps there instead of stepping over all such records.
 *
 *   l   commit ts (u64), number of versions down to it (varint)
 *       A commit ts of 0 with a positive number: the key has no value. Omitted if unknown.
 */
import type { Timestamp } from "../../base/timestamp.ts";
import type { FieldReader, FieldWriter } from "./fields.ts";

export type LastChange =
  | { readonly type: "unknown" }
  /** The key has no value before this record: it was never put, or was deleted. */
  | { readonly type: "none" }
  | {
      readonly type: "at";
      /** The commit ts of the put or delete. */
      readonly commitTs: Timestamp;
      /** The estimated number of versions down to it, itself included. */
      readonly versions: number;
    };

export const UNKNOWN_CHANGE: LastChange = Object.freeze({ type: "unknown" });
export const NO_CHANGE: LastChange = Object.freeze({ type: "none" });

export const LAST_CHANGE_TAG = "l";

export function writeLastChange(to: FieldWriter, change: LastChange): void {
  if (change.type === "unknown") return;
  to.tag(LAST_CHANGE_TAG);
  to.u64(change.type === "at" ? change.commitTs : 0n);
  to.count(change.type === "at" ? change.versions : 1);
}

/** Reads the field after its tag. */
export function readLastChange(from: FieldReader): LastChange {
  const commitTs = from.timestamp();
  const versions = from.count();
  if (versions === 0) from.fail();
  return commitTs === 0n ? NO_CHANGE : { type: "at", commitTs, versions };
}
