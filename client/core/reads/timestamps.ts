/** The checks of a timestamp at which a program wants to read. */
import { MAX_TIMESTAMP, Timestamp } from "../../../engine/base/timestamp.ts";
import { misuse } from "../arguments.ts";
import type { Cluster } from "../routing/cluster.ts";

export function checkedTimestamp(value: unknown): Timestamp {
  if (typeof value === "bigint" && value > 0n && value <= MAX_TIMESTAMP) return Timestamp(value);
  return misuse("the timestamp", "a positive 64-bit bigint, as client.timestamp() returns", value);
}

/** True if the oracle must confirm that it has reached `at`. */
export const mayBeFuture = ({ placement }: Cluster, at: Timestamp): boolean =>
  at > placement.latest && at !== MAX_TIMESTAMP;
