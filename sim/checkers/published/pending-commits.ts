/**
 * A read never passes an async commit that its leader has evaluated and not yet applied, if that
 * may commit at or below the read's timestamp. Such a write either came before the read's lock
 * check, and blocks it, or after it, and then commits above `max_ts`. The writes are taken from the
 * scheduler's commands, not from the table that reads consult.
 */
import { inRange, type Key } from "../../../engine/base/bytes.ts";
import { MAX_TIMESTAMP } from "../../../engine/base/timestamp.ts";
import * as idMap from "../../../engine/base/id-map.ts";
import type { MemoryLock } from "../../../engine/mvcc/evaluation.ts";
import { decodeKey } from "../../../engine/mvcc/keys.ts";
import type { TikvCall } from "../../../engine/protocol/services.ts";
import type { Replica } from "../../../engine/region/replica.ts";
import type { StoreState } from "../../../engine/store/state.ts";
import { expectedFailures } from "../failures.ts";
import type { OpenRequest, TimestampedRead } from "../published-state.ts";
import {
  protectedTs,
  replicaIn,
  type StoreStep,
  verify,
  unjudged,
  CHANGED,
} from "../published-step.ts";

export const isTimestamped = (call: TikvCall): call is TimestampedRead =>
  call.method === "KvGet" ||
  call.method === "KvBatchGet" ||
  call.method === "KvScan" ||
  call.method === "Coprocessor" ||
  call.method === "KvScanLock";

export function timestampOf({ method, request }: TimestampedRead): bigint {
  if (method === "Coprocessor") return request.startTs;
  return method === "KvScanLock" ? request.maxVersion : request.version;
}

/** For a read of `replica` that has returned data, and is neither stale nor without isolation. */
export function checkPendingCommits(
  step: StoreStep,
  replica: Replica,
  call: TimestampedRead,
  request: OpenRequest,
): void {
  const ts = timestampOf(call);
  if (replica.raft.term !== request.term) return void unjudged(step, "pending commits", CHANGED);
  const leader = leaderOf(step, replica);
  if (leader === undefined) return void unjudged(step, "pending commits", "the leader is gone");
  // A read of the latest version raises no `max_ts`, so only earlier writes concern it.
  const isLatest = ts === MAX_TIMESTAMP;
  if (isLatest ? leader !== step.after || !hasArrivedIn(step, call) : ts > request.issuedTs) return;
  const { id, startKey, endKey } = replica.region;
  const hasLockCheck = leader !== step.after && call.method !== "KvScanLock";
  if (hasLockCheck && !expectedFailures(step.world).hasOldCopy) {
    const problem = `serves ${call.method} at ${ts}, above its leader's max_ts`;
    verify(step, "max_ts", protectedTs(leader) < ts ? problem : undefined, id);
  }
  for (const { ticket, region, memoryLocks, operations } of idMap.values(
    leader.scheduler.running,
  )) {
    // A prewrite that waits for the oracle has no operations, and calculates its commit again.
    if (region !== id || memoryLocks.length === 0 || operations.length === 0) continue;
    if (isLatest && idMap.get(step.before.scheduler.running, ticket)?.memoryLocks !== memoryLocks)
      continue;
    // A split may have taken keys of the write, and a scan ends with its region.
    const passed = memoryLocks.find(
      (lock) => inRange(lock.key, startKey, endKey) && blocks(lock, call, step.after),
    )?.lock;
    const problem =
      passed &&
      `serves ${call.method} at ${ts} while transaction ${passed.startTs} is committing one of its keys at ${passed.minCommitTs}`;
    verify(step, "pending commits", problem, id);
  }
}

/** The state of the store that leads in the replica's term. */
function leaderOf({ world, after }: StoreStep, { region, raft }: Replica): StoreState | undefined {
  if (raft.role === "leader") return after;
  return world.stores.find(({ state }) => {
    const other = state && replicaIn(state, region.id)?.raft;
    return other?.role === "leader" && other.term === raft.term;
  })?.state;
}

const hasArrivedIn = ({ inputs }: StoreStep, call: TikvCall): boolean =>
  inputs.some((input) => input.type === "request" && input.call === call);

export function blocks(
  { key, lock }: MemoryLock,
  call: TimestampedRead,
  state: StoreState,
): boolean {
  if (lock.type !== "put" && lock.type !== "delete") return false;
  if (lock.minCommitTs > timestampOf(call)) return false;
  if (call.request.context?.resolvedLocks.includes(lock.startTs) === true) return false;
  return covers(call, decodeKey(key)!, state.config.region.raw.apiV2 === true);
}

/** The mode and the id of a keyspace. */
const KEYSPACE_PREFIX_BYTES = 4;

function covers({ method, request }: TimestampedRead, key: Key, hasKeyspaces: boolean): boolean {
  const isWithin = (start: Key, end: Key): boolean =>
    inRange(key, start, end) &&
    (!hasKeyspaces || key.startsWith((start || end).slice(0, KEYSPACE_PREFIX_BYTES)));
  if (method === "KvGet") return request.key === key;
  if (method === "KvBatchGet") return request.keys.includes(key);
  if (method === "Coprocessor")
    return request.ranges.some(({ start, end }) => isWithin(start, end));
  return method === "KvScan" && request.reverse
    ? isWithin(request.endKey, request.startKey)
    : isWithin(request.startKey, request.endKey);
}
