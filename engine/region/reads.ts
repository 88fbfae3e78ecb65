/**
 * Linearizable reads: at once under the leader's lease, else as soon as Raft has named an index and
 * the data holds it. Followers go the second way too.
 */
import type { LogIndex, Ticket } from "../base/ids.ts";
import { NONE } from "../base/lists.ts";
import { isMvccRead, isMvccWrite, refuseCall, type MvccWrite } from "../mvcc/calls.ts";
import type { LockInfo } from "../protocol/gen/kvrpcpb.ts";
import { decodeFoundLocks } from "../concurrency/lock-checks.ts";
import { epochOf } from "./descriptor.ts";
import { epochNotMatch, readIndexNotReady, type RegionError, regionErrorReply } from "./errors.ts";
import { type ReadCall, type Replica, type WaitingReads, withReplica } from "./replica.ts";
import { reply, type Turn } from "./turn.ts";

/**
 * Answers `call` from what the replica has applied by now. What was read from damaged data is no
 * answer: the client looks for another replica.
 */
export function answerNow(turn: Turn, replica: Replica, { ticket, call }: ReadCall): void {
  if (isWrite(call)) turn.readyWrites.push(ticket);
  else turn.startRead(replica, ticket, call);
}

const isWrite = (call: ReadCall["call"]): call is MvccWrite => isMvccWrite(call.method);

/** Lets `calls` wait for the read index that was requested under `ticket`. */
export function awaitIndex(
  turn: Turn,
  replica: Replica,
  ticket: Ticket,
  calls: readonly ReadCall[],
): Replica {
  const reads: WaitingReads = {
    ticket,
    index: undefined,
    since: turn.now.monotonicMs,
    version: epochOf(replica.region).version,
    calls,
  };
  return withReplica(replica, { reads: [...replica.reads, reads] });
}

/** Raft's answer to a request for a read index. */
export interface ReadIndex {
  readonly ticket: Ticket;
  readonly index: LogIndex;
  /** For a follower's reads, this holds the result of the leader's lock check for each call. */
  readonly note: Uint8Array;
}

export function noteReadIndex(
  turn: Turn,
  replica: Replica,
  { ticket, index, note }: ReadIndex,
): Replica {
  const locks = decodeFoundLocks(note, turn.wire);
  if (locks === undefined) return dropReads(turn, replica, ticket);
  const reads = replica.reads.map((waiting): WaitingReads => {
    if (waiting.ticket !== ticket) return waiting;
    const calls = waiting.calls.filter((read, i) => !refuseLocked(turn, read, locks[i]));
    return { ...waiting, index, calls };
  });
  return withReplica(replica, { reads });
}

/** Answers a call that the leader has met a lock for. */
function refuseLocked(turn: Turn, { ticket, call }: ReadCall, lock: LockInfo | undefined): boolean {
  if (lock === undefined || !isMvccRead(call.method)) return false;
  reply(turn, ticket, refuseCall(call.method, { type: "locked", info: lock }));
  return true;
}

/** Answers the reads whose index is applied. */
export function serveReads(turn: Turn, replica: Replica): Replica {
  if (replica.reads.length === 0) return replica;
  const left: WaitingReads[] = [];
  for (const waiting of replica.reads) {
    if (waiting.index === undefined || waiting.index > replica.applied) {
      left.push(waiting);
    } else if (waiting.version !== epochOf(replica.region).version) {
      refuseReads(turn, waiting, epochNotMatch([replica.region]));
    } else {
      for (const call of waiting.calls) answerNow(turn, replica, call);
    }
  }
  if (left.length === replica.reads.length) return replica;
  return withReplica(replica, { reads: left.length === 0 ? NONE : left });
}

/**
 * Refuses the reads for which Raft has no read index, because the leader is unknown or could not
 * confirm that it leads.
 */
export function dropReads(turn: Turn, replica: Replica, ticket: Ticket): Replica {
  return refuseWhere(turn, replica, "no leader has confirmed it", (w) => w.ticket === ticket);
}

/**
 * Refuses reads that Raft has left without an answer for too long. Under overload a retry would
 * take as long again, so the grace is added.
 */
export function expireReads(turn: Turn, replica: Replica, graceMs: number): Replica {
  const limit = turn.now.monotonicMs - turn.regionConfig.readTimeoutMs - graceMs;
  if (!replica.reads.some((waiting) => waiting.since < limit)) return replica;
  return refuseWhere(turn, replica, "the read index timed out", (waiting) => waiting.since < limit);
}

function refuseWhere(
  turn: Turn,
  replica: Replica,
  reason: string,
  chosen: (waiting: WaitingReads) => boolean,
): Replica {
  const left: WaitingReads[] = [];
  for (const waiting of replica.reads) {
    if (chosen(waiting)) {
      refuseReads(turn, waiting, readIndexNotReady(replica.region.id, reason));
    } else {
      left.push(waiting);
    }
  }
  return withReplica(replica, { reads: left });
}

export function refuseReads(turn: Turn, waiting: WaitingReads, error: RegionError): void {
  for (const { ticket, call } of waiting.calls) {
    if (isMvccWrite(call.method)) turn.applyResults.push({ ticket, error });
    else reply(turn, ticket, regionErrorReply(call.method, error));
  }
}
