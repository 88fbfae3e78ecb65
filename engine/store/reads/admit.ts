/** Admits transactional reads. */
import type { RegionId, Ticket } from "../../base/ids.ts";
import { isLeader } from "../../raft/query.ts";
import { footprintOf, type MvccRead } from "../../mvcc/calls.ts";
import type { Replica } from "../../region/replica.ts";
import { leasedRaft } from "../../region/support.ts";
import { admit } from "../admission/checks.ts";
import { answerError } from "../admission/errors.ts";
import { isInside } from "../admission/keys.ts";
import { checkTimestamp } from "../timestamps/oracle.ts";
import { safeTsOf } from "../resolved-ts/safe-ts.ts";
import { notReady } from "../resolved-ts/stale-reads.ts";
import type { ReadsTurn } from "./turn.ts";
import {
  isVersioned,
  versionOf,
  passesLocks,
  type VersionedRead,
} from "../timestamps/lock-checks.ts";

/**
 * Returns the replica for a read, or answers it and returns undefined. A follower has its leader
 * check the in-memory locks (`lockChecksOf`).
 */
export function admitRead(turn: ReadsTurn, ticket: Ticket, call: MvccRead): Replica | undefined {
  const { context } = call.request;
  const isStale = isStaleRead(call);
  const byLeader = !isStale && !(isVersioned(call) && context?.replicaRead === true);
  const replica = admit(turn, ticket, call, context, byLeader);
  if (replica === undefined) return undefined;
  const footprint = footprintOf(call);
  if (!isInside(turn, replica, ticket, call, footprint)) return undefined;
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
  if (isLeader(replica.raft) && !passesLocks(turn, { ticket, call }, footprint)) return undefined;
  return replica;
}

/** As in TiKV, a leader with a lease serves a stale read above its safe ts as a normal read. */
export function fallBackToLeaderRead(turn: ReadsTurn, call: MvccRead): MvccRead {
  if (!isStaleRead(call)) return call;
  const { context } = call.request;
  const replica = turn.replicas.get(context?.regionId as RegionId);
  if (replica === undefined || versionOf(call) <= safeTsOf(turn, replica)) return call;
  if (leasedRaft(turn, replica) === undefined) return call;
  const request = { ...call.request, context: { ...context, staleRead: false } };
  return { method: call.method, request } as MvccRead;
}

export const isStaleRead = (call: MvccRead): call is VersionedRead =>
  isVersioned(call) && call.request.context?.staleRead === true;
