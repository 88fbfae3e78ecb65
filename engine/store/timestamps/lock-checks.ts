/**
 * A read records its timestamp, so that later async commits fall above it, and checks the locks of
 * earlier ones.
 */
import { EMPTY_BYTES } from "../../base/bytes.ts";
import type { RegionId } from "../../base/ids.ts";
import { within } from "../../base/range.ts";
import { Timestamp } from "../../base/timestamp.ts";
import { isLeader } from "../../raft/query.ts";
import {
  type Footprint,
  footprintOf,
  isMvccRead,
  type MvccRead,
  refuseCall,
  maxTsOf,
} from "../../mvcc/calls.ts";
import { rangeOf } from "../../mvcc/keys.ts";
import { checksLocks, snapshotOf } from "../../mvcc/read/snapshot.ts";
import type { Refusal } from "../../mvcc/refusal.ts";
import type { ReadCall, Replica } from "../../region/replica.ts";
import { reply } from "../../region/turn.ts";
import { conflictWith } from "../../concurrency/concurrency.ts";
import {
  checkLocks,
  decodeLockChecks,
  encodeLockChecks,
  encodeFoundLocks,
  type LockCheck,
} from "../../concurrency/lock-checks.ts";
import { isOracleBehind } from "./older-oracle.ts";
import { verifyLater, isPlausible, protectRead } from "./oracle.ts";
import type { TimestampsTurn } from "./turn.ts";

/**
 * On the leader: protects the read and checks in-memory locks. Answers a blocked read and returns
 * false.
 */
export function passesLocks(
  turn: TimestampsTurn,
  { ticket, call }: ReadCall,
  known?: Footprint,
): boolean {
  if (!isMvccRead(call.method)) return true;
  const read = call as MvccRead;
  const footprint = known ?? footprintOf(read);
  protectRead(turn, maxTsOf(read), footprint);
  const refusal = memoryConflict(turn, read, footprint);
  if (refusal === undefined) return true;
  reply(turn, ticket, refuseCall(read.method, refusal));
  return false;
}

/** The lock checks that a follower sends with its read index request. */
export function lockChecksOf(
  turn: TimestampsTurn,
  { raft }: Replica,
  calls: readonly ReadCall[],
): Uint8Array {
  if (isLeader(raft)) return EMPTY_BYTES;
  return encodeLockChecks(calls.map(lockCheckOf), turn.wire);
}

function lockCheckOf({ call }: ReadCall): LockCheck | undefined {
  if (!isMvccRead(call.method)) return undefined;
  const read = call as MvccRead;
  if (!isVersioned(read)) return undefined;
  const { context } = read.request;
  const version = versionOf(read);
  if (!checksLocks(snapshotOf(context, version))) return undefined;
  return { readTs: Timestamp(version), footprint: footprintOf(read) };
}

/**
 * On the leader: performs a follower's lock checks. Undefined if they are malformed or ahead of the
 * oracle.
 */
export function runLockChecks(turn: TimestampsTurn, note: Uint8Array): Uint8Array | undefined {
  const checks = decodeLockChecks(note, turn.wire);
  if (checks === undefined || isOracleBehind(turn)) return undefined;
  for (const check of checks) {
    if (check === undefined || isPlausible(turn, check.readTs)) continue;
    verifyLater(turn, check.readTs);
    return undefined;
  }
  for (const check of checks)
    if (check !== undefined) protectRead(turn, check.readTs, check.footprint);
  return encodeFoundLocks(checkLocks(turn.timestamps.concurrency, checks), turn.wire);
}

export type VersionedRead = Extract<
  MvccRead,
  { readonly method: "KvGet" | "KvBatchGet" | "KvScan" | "Coprocessor" }
>;

export const versionOf = ({ method, request }: VersionedRead): bigint =>
  method === "Coprocessor" ? request.startTs : request.version;

/** True for snapshot reads. */
export const isVersioned = (call: MvccRead): call is VersionedRead =>
  call.method === "KvGet" ||
  call.method === "KvBatchGet" ||
  call.method === "KvScan" ||
  call.method === "Coprocessor";

function memoryConflict(
  turn: TimestampsTurn,
  call: MvccRead,
  footprint: Footprint,
): Refusal | undefined {
  const { concurrency } = turn.timestamps;
  if (concurrency.locks.size === 0) return undefined;
  if (call.method === "Coprocessor") {
    // Check each range, because the request's footprint also covers the gaps between them.
    const snapshot = snapshotOf(call.request.context, call.request.startTs);
    for (const { start, end } of call.request.ranges) {
      const range = rangeOf({ startKey: start, endKey: end });
      const refusal = conflictWith(concurrency, snapshot, { type: "range", range });
      if (refusal !== undefined) return refusal;
    }
    return undefined;
  }
  if (isVersioned(call)) {
    const { context, version } = call.request;
    return conflictWith(concurrency, snapshotOf(context, version), footprint);
  }
  if (call.method !== "KvScanLock") return undefined;
  // Later async commits fall above the timestamp. Earlier ones have a stored or an in-memory lock,
  // so the scan sees every pending commit.
  const { context, maxVersion } = call.request;
  const region = turn.replicas.get(context?.regionId as RegionId)?.region;
  if (region === undefined) return undefined;
  const bounds = { start: region.startKey, end: region.endKey };
  const range = within(rangeOf(call.request), bounds);
  return conflictWith(concurrency, snapshotOf(undefined, maxVersion), { type: "range", range });
}
