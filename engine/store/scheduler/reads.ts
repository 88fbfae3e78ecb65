/**
 * Admits transactional reads. A read raises `max_ts`, so that later async commits fall above it,
 * and then checks the in-memory locks of earlier ones.
 */
import { EMPTY_BYTES } from "../../base/bytes.ts";
import type { RegionId, Ticket } from "../../base/ids.ts";
import { within } from "../../base/range.ts";
import { Timestamp } from "../../base/timestamp.ts";
import { isLeader, leaseReadIndex } from "../../raft/query.ts";
import {
  footprintOf,
  isMvccRead,
  maxTsOf,
  type MvccCall,
  type MvccRead,
  refuseCall,
} from "../../mvcc/calls.ts";
import { rangeOf } from "../../mvcc/keys.ts";
import { checksLocks, snapshotOf } from "../../mvcc/read/snapshot.ts";
import type { Refusal } from "../../mvcc/refusal.ts";
import type { ReadCall, Replica } from "../../region/replica.ts";
import { reply } from "../../region/turn.ts";
import { conflictWith, raise } from "../../concurrency/concurrency.ts";
import {
  answer,
  decodeQuestions,
  encodeQuestions,
  encodeVerdicts,
  type Question,
} from "../../concurrency/questions.ts";
import { admit, answerError } from "../admission.ts";
import type { StoreTurn } from "../turn.ts";
import { isInside } from "./keys.ts";
import { verifyLater, isPlausible, checkTimestamp } from "./oracle.ts";
import { safeTsOf } from "./safe-ts.ts";
import { notReady } from "./stale.ts";
import { setParts } from "./parts.ts";

/**
 * Returns the replica for a read, or answers it and returns undefined. A follower has its leader
 * check the in-memory locks (`questionsOf`).
 */
export function admitRead(turn: StoreTurn, ticket: Ticket, call: MvccRead): Replica | undefined {
  const { context } = call.request;
  const isStale = isStaleRead(call);
  const byLeader = !isStale && !(isVersioned(call) && context?.replicaRead === true);
  const replica = admit(turn, ticket, call, context, byLeader);
  if (replica === undefined || !isInside(turn, replica, ticket, call)) return undefined;
  if (isStale) {
    const error = notReady(turn, replica, versionOf(call));
    if (error !== undefined) answerError(turn, ticket, call, error);
    return error === undefined ? replica : undefined;
  }
  const error = checkTimestamp(turn, replica, call);
  if (error !== undefined) {
    answerError(turn, ticket, call, error);
    return undefined;
  }
  if (isLeader(replica.raft) && !passesLocks(turn, { ticket, call })) return undefined;
  return replica;
}

/**
 * On the leader: raises `max_ts` and checks in-memory locks. Answers a blocked read and returns
 * false.
 */
export function passesLocks(turn: StoreTurn, { ticket, call }: ReadCall): boolean {
  if (!isMvccRead(call.method)) return true;
  const read = call as MvccRead;
  raiseMaxTs(turn, read);
  const refusal = memoryConflict(turn, read);
  if (refusal === undefined) return true;
  reply(turn, ticket, refuseCall(read.method, refusal));
  return false;
}

/** The lock checks that a follower sends with its read index request. */
export function questionsOf(
  turn: StoreTurn,
  { raft }: Replica,
  calls: readonly ReadCall[],
): Uint8Array {
  if (isLeader(raft)) return EMPTY_BYTES;
  return encodeQuestions(calls.map(questionOf), turn.wire);
}

function questionOf({ call }: ReadCall): Question | undefined {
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
export function answerQuestions(turn: StoreTurn, note: Uint8Array): Uint8Array | undefined {
  const questions = decodeQuestions(note, turn.wire);
  if (questions === undefined) return undefined;
  for (const question of questions) {
    if (question === undefined || isPlausible(turn, question.readTs)) continue;
    verifyLater(turn, question.readTs);
    return undefined;
  }
  const { concurrency, verdicts } = answer(turn.transactions.concurrency, questions);
  setParts(turn, { concurrency });
  return encodeVerdicts(verdicts, turn.wire);
}

/** As in TiKV, a leader with a lease serves a stale read above its safe ts as a normal read. */
export function fallBackToLeaderRead(turn: StoreTurn, call: MvccRead): MvccRead {
  if (!isStaleRead(call)) return call;
  const { context } = call.request;
  const replica = turn.replicas.get(context?.regionId as RegionId);
  if (replica === undefined || versionOf(call) <= safeTsOf(turn, replica)) return call;
  if (leaseReadIndex(replica.raft, turn.now.monotonicMs) === undefined) return call;
  const request = { ...call.request, context: { ...context, staleRead: false } };
  return { method: call.method, request } as MvccRead;
}

export const isStaleRead = (call: MvccRead): call is VersionedRead =>
  isVersioned(call) && call.request.context?.staleRead === true;

type VersionedRead = Extract<
  MvccRead,
  { readonly method: "KvGet" | "KvBatchGet" | "KvScan" | "Coprocessor" }
>;

const versionOf = ({ method, request }: VersionedRead): bigint =>
  method === "Coprocessor" ? request.startTs : request.version;

/** True for snapshot reads. */
const isVersioned = (call: MvccRead): call is VersionedRead =>
  call.method === "KvGet" ||
  call.method === "KvBatchGet" ||
  call.method === "KvScan" ||
  call.method === "Coprocessor";

export function raiseMaxTs(turn: StoreTurn, call: MvccCall): void {
  const { concurrency } = turn.transactions;
  const raised = raise(concurrency, maxTsOf(call));
  if (raised !== concurrency) setParts(turn, { concurrency: raised });
}

function memoryConflict(turn: StoreTurn, call: MvccRead): Refusal | undefined {
  const { concurrency } = turn.transactions;
  if (concurrency.locks.size === 0) return undefined;
  if (call.method === "Coprocessor") {
    // Its footprint also covers the gaps between its ranges.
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
    return conflictWith(concurrency, snapshotOf(context, version), footprintOf(call));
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
