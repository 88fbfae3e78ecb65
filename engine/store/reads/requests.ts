/**
 * Starts reads: at once under the leader's lease, otherwise after a read index that one step's
 * reads of a region share.
 */
import { EMPTY_BYTES } from "../../base/bytes.ts";
import type { RegionId, Ticket } from "../../base/ids.ts";
import { canReadLocally, leaseTime, isLeader, leaseReadIndex } from "../../raft/query.ts";
import type { RawRead } from "../../raw/request.ts";
import { epochOf } from "../../region/descriptor.ts";
import { drive } from "../../region/drive.ts";
import { epochNotMatch, type RegionError, regionNotFound } from "../../region/errors.ts";
import { isMvccWrite, type MvccRead } from "../../mvcc/calls.ts";
import { answerNow, awaitIndex, noteReadIndex, serveReads } from "../../region/reads.ts";
import { type ReadCall, type Replica, regionId } from "../../region/replica.ts";
import { admit } from "../admission/checks.ts";
import { answerError } from "../admission/errors.ts";
import { admitRead, isStaleRead } from "./admit.ts";
import { passesLocks, lockChecksOf } from "../timestamps/lock-checks.ts";
import { takeTicket } from "../context.ts";
import { isRawInside } from "../admission/keys.ts";
import type { ReadsTurn } from "./turn.ts";

export function onMvccRead(turn: ReadsTurn, ticket: Ticket, call: MvccRead): void {
  const replica = admitRead(turn, ticket, call);
  if (replica === undefined) return;
  if (isStaleRead(call)) answerNow(turn, replica, { ticket, call });
  else read(turn, replica, { ticket, call });
}

export function onRawRead(turn: ReadsTurn, ticket: Ticket, call: RawRead): void {
  const context = call.request.context;
  const replica = admit(turn, ticket, call, context, context?.replicaRead !== true);
  if (replica !== undefined && isRawInside(turn, replica, ticket, call))
    read(turn, replica, { ticket, call });
}

/** Reads under the lease if possible, otherwise after a read index. */
function read(turn: ReadsTurn, replica: Replica, call: ReadCall): void {
  if (canReadLocally(replica.raft, leaseTime(turn.now, replica.raft.config))) {
    answerNow(turn, replica, call);
    return;
  }
  stageRead(turn, regionId(replica), call);
}

function refuseRead(turn: ReadsTurn, { ticket, call }: ReadCall, error: RegionError): void {
  if (isMvccWrite(call.method)) turn.applyResults.push({ ticket, error });
  else answerError(turn, ticket, call, error);
}

function submitReads(turn: ReadsTurn, region: RegionId, calls: readonly ReadCall[]): void {
  const replica = turn.replicas.get(region);
  if (replica === undefined || replica.damaged !== undefined) {
    for (const call of calls) refuseRead(turn, call, regionNotFound(region));
    return;
  }
  const { version } = epochOf(replica.region);
  const current: ReadCall[] = [];
  for (const one of calls) {
    // A split may have been applied since the call was checked, earlier in this step.
    if (one.call.request.context?.regionEpoch?.version === version) {
      // A follower that accepted the read may have become leader since.
      if (!isLeader(replica.raft) || passesLocks(turn, one)) current.push(one);
    } else refuseRead(turn, one, epochNotMatch([replica.region]));
  }
  if (current.length === 0) return;
  const ticket = takeTicket(turn);
  const waiting = awaitIndex(turn, replica, ticket, current);
  const index = leaseReadIndex(replica.raft, leaseTime(turn.now, replica.raft.config));
  if (index !== undefined) {
    const confirmed = noteReadIndex(turn, waiting, { ticket, index, note: EMPTY_BYTES });
    turn.replicas.put(serveReads(turn, confirmed));
  } else {
    const note = lockChecksOf(turn, replica, current);
    drive(turn, waiting, { type: "read", ticket, note });
  }
}

/** Lets a read, or the evaluation of a write, wait for the region's next read index. */
export function stageRead(turn: ReadsTurn, region: RegionId, call: ReadCall): void {
  turn.stagedReads ??= new Map();
  const calls = turn.stagedReads.get(region);
  if (calls === undefined) turn.stagedReads.set(region, [call]);
  else calls.push(call);
}

export function submitStagedReads(turn: ReadsTurn): void {
  const { stagedReads } = turn;
  if (stagedReads === undefined) return;
  turn.stagedReads = undefined;
  for (const [region, calls] of stagedReads) submitReads(turn, region, calls);
}
