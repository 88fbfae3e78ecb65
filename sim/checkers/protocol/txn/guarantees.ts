/**
 * Atomicity and snapshot isolation, checked on the final records. They do not depend on the model's
 * rules, so they also catch a rule that is wrong in both the model and the engine.
 */
import type { Key } from "../../../../engine/base/bytes.ts";
import { MAX_TIMESTAMP } from "../../../../engine/base/timestamp.ts";
import { IsolationLevel } from "../../../../engine/protocol/gen/kvrpcpb.ts";
import type { ScanResponse } from "../../../../engine/protocol/gen/kvrpcpb.ts";
import { matches, show } from "../match.ts";
import { mismatch } from "../search.ts";
import { coveredKeys } from "../store-attempt.ts";
import type { StoreAttempt } from "../store-attempt.ts";
import { modelBatchGet, modelGet, modelScan } from "./reads.ts";
import { changesData, commitTsOf, greatest, Table } from "./records.ts";
import type { Rows } from "./records.ts";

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

/** A snapshot read, also a stale one, must give the same result on the final records. */
export function snapshotProblem(rows: Rows, attempt: StoreAttempt): string | undefined {
  const { call, response } = attempt;
  const { method, request } = call;
  if (method !== "KvGet" && method !== "KvBatchGet" && method !== "KvScan") return undefined;
  if (response === undefined || attempt.isRejected || request.version === MAX_TIMESTAMP)
    return undefined;
  const { isolationLevel, resolvedLocks, committedLocks } = request.context!;
  if (isolationLevel !== IsolationLevel.SI || resolvedLocks.length + committedLocks.length > 0)
    return undefined;
  const { error, pairs = [] } = response as Partial<ScanResponse>;
  if (error !== undefined || pairs.some((pair) => pair.error !== undefined)) return undefined;
  const table = new Table(rows);
  const keys = coveredKeys(attempt, [...rows.keys()]);
  for (const key of keys) if (table.row(key).locks.length > 0) table.update(key, { locks: [] });
  const expected =
    method === "KvScan"
      ? modelScan(table, request, keys, response as ScanResponse)
      : method === "KvGet"
        ? modelGet(table, request)
        : modelBatchGet(table, request);
  return matches(expected, response)
    ? undefined
    : `a read is not repeatable: ${mismatch(call, response, expected)}`;
}
