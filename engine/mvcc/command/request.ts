/** Validates the timestamps that a client supplies. */
import { MAX_TIMESTAMP, Timestamp } from "../../base/timestamp.ts";
import type { Refusal } from "../refusal.ts";

/** Refuses 0 ("none") and `MAX_TIMESTAMP` ("the latest"), which the oracle never issues. */
export function checkTimestamps(fields: Readonly<Record<string, bigint>>): Refusal | undefined {
  for (const name of Object.keys(fields)) {
    const value = fields[name];
    if (value === 0n || value === MAX_TIMESTAMP) {
      return { type: "invalid_request", detail: `${name} is ${value}` };
    }
  }
  return undefined;
}

/** As `checkTimestamps`, of fields that may be 0. */
export function checkOptionalTimestamps(
  fields: Readonly<Record<string, bigint>>,
): Refusal | undefined {
  for (const name of Object.keys(fields)) {
    const value = fields[name];
    if (value === MAX_TIMESTAMP) return { type: "invalid_request", detail: `${name} is ${value}` };
  }
  return undefined;
}

/** Refuses a commit ts that is not above the start ts, or is `MAX_TIMESTAMP`. */
export const checkCommitTs = (startTs: bigint, commitTs: bigint): Refusal | undefined =>
  commitTs > startTs && commitTs !== MAX_TIMESTAMP
    ? undefined
    : { type: "invalid_txn_tso", startTs: Timestamp(startTs), commitTs: Timestamp(commitTs) };
