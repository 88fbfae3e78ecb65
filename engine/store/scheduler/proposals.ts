/** Proposes the writes of a step. Those of one region share log entries. */
import { assert } from "../../base/assert.ts";
import { encodeEntry } from "../../region/command.ts";
import { epochOf } from "../../region/descriptor.ts";
import { propose } from "../../region/drive.ts";
import {
  epochNotMatch,
  forgottenWrite,
  regionNotFound,
  regionErrorReply,
  staleCommand,
} from "../../region/errors.ts";
import { limitRecord } from "../../region/record-limit.ts";
import { type PendingCaller, regionId, type Replica } from "../../region/replica.ts";
import { reply } from "../../region/turn.ts";
import { withoutRegion } from "./deleted-ranges.ts";
import { setRunning, type SchedulerTurn } from "./turn.ts";
import { runningOf } from "./state.ts";
import type { RegionId } from "../../base/ids.ts";
import { fail, pack, type RawProposal } from "../../region/propose.ts";
import { submitStagedReads } from "../reads/requests.ts";
import { isLeader, term } from "../../raft/query.ts";
import { leaderTimeUs, MAX_LOST_ATTEMPTS, neededFence, withFence } from "./fences.ts";
import { type RawWriteMethod, writeReply } from "../../raw/request.ts";
import { rawSeconds, rawTimeMs } from "../timestamps/raw-clock.ts";
import { MIXED_RANGE, objectionToRaw, undecided } from "./other-kind.ts";

/**
 * The limit on the deletions that go key by key, each of which reads one slice in a step. The
 * client of a further deletion must repeat its call.
 */
const MAX_RAW_DELETIONS = 64;

export function submitBatches(turn: SchedulerTurn): void {
  const { batches } = turn.staged;
  if (batches === undefined) return;
  turn.staged.batches = undefined;
  for (const [id, { version, entries }] of batches) {
    const replica = turn.replicas.get(id);
    const callers =
      entries.length === 1 ? entries[0]!.callers : entries.flatMap((one) => one.callers);
    if (replica === undefined || version !== epochOf(replica.region).version) {
      const error = replica === undefined ? regionNotFound(id) : epochNotMatch([replica.region]);
      for (const { ticket } of callers) turn.applyResults.push({ ticket, error });
      continue;
    }
    const proposals = entries.map(({ operations, callers: own }) => {
      const hasGaps = own.some(makesGap);
      const source = { type: "write", version, operations, hasGaps } as const;
      return { data: encodeEntry(source, turn.wire), callers: own, source };
    });
    propose(turn, replica, proposals);
    if (turn.storeConfig.pessimistic.pipelined) answerLocks(turn, callers);
  }
}

const makesGap = ({ method }: PendingCaller): boolean =>
  method === "KvImport" || method === "KvDeleteRange";

/**
 * Pipelined pessimistic locks are answered when they are proposed, since prewrite detects a lost
 * one. Their latches are held until the entry is applied.
 */
function answerLocks(turn: SchedulerTurn, callers: readonly PendingCaller[]): void {
  for (const { ticket, method } of callers) {
    if (method !== "KvPessimisticLock") continue;
    if (turn.applyResults.some((result) => result.ticket === ticket)) continue;
    const running = runningOf(turn.scheduler, ticket);
    if (running?.response === undefined) continue;
    assert(!running.answered, "a pipelined lock is answered once");
    reply(turn, ticket, running.response);
    setRunning(turn, { ...running, answered: true });
  }
}

export function proposeRawWrites(
  turn: SchedulerTurn,
  region: RegionId,
  writes: readonly RawProposal[],
): void {
  turn.scheduler.deleted = withoutRegion(turn.scheduler.deleted, region);
  const replica = turn.replicas.get(region);
  if (replica === undefined || replica.damaged !== undefined) {
    for (const { caller } of writes) {
      reply(turn, caller.ticket, regionErrorReply(caller.method, regionNotFound(region)));
    }
    return;
  }
  const current = writes.filter(
    (write) => passesFence(turn, replica, write) && sparesTransactions(turn, replica, write),
  );
  const proposals = pack(turn, replica, current, rawSeconds(turn));
  const proposer = proposals.length > 0 ? propose(turn, replica, proposals) : undefined;
  if (proposer !== undefined) limitRecord(turn, proposer);
}

/**
 * Whether the raw write leaves transactional data alone. If not, this function also answers the
 * write, or leaves it to `raw-deletions.ts`.
 */
export function sparesTransactions(
  turn: SchedulerTurn,
  replica: Replica,
  write: RawProposal,
): boolean {
  const { caller, commands } = write;
  const objection = objectionToRaw(turn, replica, commands);
  if (objection === MIXED_RANGE) deleteKeyByKey(turn, replica, write);
  else if (typeof objection === "string")
    reply(turn, caller.ticket, writeReply(caller.method as RawWriteMethod, objection));
  else if (objection !== undefined) fail(turn, caller, objection);
  return objection === undefined;
}

function deleteKeyByKey(turn: SchedulerTurn, replica: Replica, write: RawProposal): void {
  const [rest, ...others] = write.commands;
  assert(rest?.type === "delete_range" && others.length === 0, "a range deletion is one command");
  const { rawDeletions } = turn.scheduler;
  if (rawDeletions.length >= MAX_RAW_DELETIONS) return fail(turn, write.caller, undecided(replica));
  const { raft } = replica;
  const begun = { write, region: regionId(replica), term: term(raft), after: raft.log.last };
  turn.scheduler.rawDeletions = [...rawDeletions, { ...begun, rest, slices: 0 }];
  turn.effects.push({ type: "yield" });
}

/**
 * Whether a raw write's fence still lets it be proposed. If not, this also answers the write with
 * an error. The check comes just before the proposal, because flow control may hold a write for
 * long.
 */
export function passesFence(
  turn: SchedulerTurn,
  { raft, appliedWrites }: Replica,
  { caller, fence }: RawProposal,
): boolean {
  // Raft drops the proposals of a follower.
  if (fence === undefined || !isLeader(raft)) return true;
  turn.scheduler.fences = withFence(turn.scheduler.fences, fence);
  if (fence.lost.length > MAX_LOST_ATTEMPTS) {
    fail(turn, caller, forgottenWrite());
    return false;
  }
  const timeUs = leaderTimeUs(rawTimeMs(turn), appliedWrites?.forgottenUs);
  const needed = neededFence(turn.scheduler.fences, term(raft), fence, timeUs);
  if (needed !== undefined)
    fail(turn, caller, { ...staleCommand(), staleCommand: { fence: needed } });
  return needed === undefined;
}

/** Proposes the staged raw writes and requests read indexes, once per region. */
export function submitStaged(turn: SchedulerTurn): void {
  const { writes } = turn.staged;
  turn.staged.writes = undefined;
  for (const [region, proposals] of writes ?? []) proposeRawWrites(turn, region, proposals);
  submitStagedReads(turn);
}
