/**
 * Atomicity and write conflicts, checked on the final records. They do not depend on the model's
 * rules, so they also catch a rule that is wrong in both the model and the engine.
 */
import type { Key } from "../../../../engine/base/bytes.ts";
import { show } from "../match.ts";
import { changesData, commitTsOf, greatest, type Rows } from "./records.ts";

export interface TxnSummary {
  readonly startTs: bigint;
  /** 0 for an optimistic transaction. */
  forUpdateTs: bigint;
  /** The keys that it must write if it commits. */
  readonly written: Set<Key>;
  /** What its client and lock resolvers have concluded: a commit timestamp, or 0 for a rollback. */
  readonly statuses: Set<bigint>;
}

export function atomicityProblem(rows: Rows, txn: TxnSummary): string | undefined {
  const { startTs, written, statuses } = txn;
  const [status = 0n] = statuses;
  if (statuses.size > 1) return `transaction ${startTs} has the statuses ${show([...statuses])}`;
  for (const [key, row] of rows) {
    const commitTs = commitTsOf(row, startTs) ?? 0n;
    if (commitTs !== (written.has(key) ? status : 0n)) {
      return `transaction ${startTs} has the status ${status}, but ${commitTs} on ${show(key)}`;
    }
    const readTs = greatest(startTs, txn.forUpdateTs);
    const missed = row.writes.find(
      (one) => changesData(one) && one.commitTs > readTs && one.commitTs < commitTs,
    );
    if (missed !== undefined)
      return `transaction ${startTs} overwrote ${show(missed)} of ${show(key)} unseen`;
  }
  return undefined;
}
