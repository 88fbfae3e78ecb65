/**
 * `UnsafeDestroyRange` deletes all versions and locks of a range. The caller sends it to every
 * store and ensures that the range is unused. TiKV bypasses Raft, so a lagging replica may restore
 * data. Here the deletion goes through the log of each region, which keeps replicas equal and
 * survives crashes. A store proposes it where it leads and forwards it to the other leaders, so its
 * success covers all its replicas however leaders move. It repeats a failed attempt until its
 * deadline, because some of TiKV's clients do not.
 */
import { describeStop } from "../../storage/disk.ts";
import { assert } from "../../base/assert.ts";
import { idKey } from "../../base/big-endian.ts";
import type { StoreId, Ticket } from "../../base/ids.ts";
import * as tree from "../../base/tree.ts";
import { deleteRange } from "../../mvcc/command/delete-range.ts";
import { wholeChunk } from "../../mvcc/command/chunk.ts";
import { rangeOf } from "../../mvcc/keys.ts";
import {
  DeleteRangeRequest,
  type UnsafeDestroyRangeRequest,
  UnsafeDestroyRangeResponse,
} from "../../protocol/gen/kvrpcpb.ts";
import { UNAVAILABLE } from "../../protocol/status.ts";
import { isLeader, leader } from "../../raft/query.ts";
import { epochOf } from "../../region/descriptor.ts";
import type {
  DestroyRangeCall,
  DestroyRangeMessage,
  DestroyRangeRequest,
  RegionVersion,
} from "../../region/destroy-range-messages.ts";
import { regionId, type Replica, storeOf } from "../../region/replica.ts";
import { reply, type ApplyResult } from "../../region/turn.ts";
import { refuse } from "../admission/errors.ts";
import { takeTicket } from "../context.ts";
import { addToBatch } from "./batch.ts";
import { noteDeletion } from "./deleting.ts";
import { endDeletion } from "./running.ts";
import type { SchedulerTurn } from "./turn.ts";
import type { Destruction } from "./state.ts";
import { CHECKING, objectionToDeletion } from "./other-kind.ts";

/** How long a call waits for leaders, and for the stores to which it was forwarded. */
const TIMEOUT_MS = 10_000;
/** The pause before the next attempt is as long as the call has lasted, up to this. */
const MAX_PAUSE_MS = 2000;
/**
 * The limit of that pause while a region is searched for raw keys. Each attempt takes the search a
 * step further.
 */
const CHECK_PAUSE_MS = 100;
/** The store's own tickets lie above those of any driver, and below those of import batches. */
const FIRST_OWN_TICKET = 2 ** 51;

const ownTicket = (turn: SchedulerTurn): Ticket => (FIRST_OWN_TICKET + takeTicket(turn)) as Ticket;

export function onUnsafeDestroyRange(
  turn: SchedulerTurn,
  ticket: Ticket,
  { startKey, endKey }: UnsafeDestroyRangeRequest,
): void {
  if (turn.identity === undefined || !turn.disk.opened) {
    refuse(turn, ticket, UNAVAILABLE, "the store is starting");
    return;
  }
  if (turn.disk.failure !== undefined) {
    answerClient(turn, ticket, describeStop(turn.disk.failure.reason, turn.disk.failure.file));
    return;
  }
  attempt(turn, ticket, { id: ticket, startKey, endKey }, turn.now.monotonicMs + TIMEOUT_MS);
}

function replicasOf(turn: SchedulerTurn, call: DestroyRangeCall): readonly Replica[] {
  const { start, end } = rangeOf(call);
  return [...turn.replicas.overlapping(start, end)];
}

/** The store of the region's leader, if that is known and is another one. */
function remoteLeader(turn: SchedulerTurn, replica: Replica): StoreId | undefined {
  const peer = leader(replica.raft);
  const store = peer === undefined ? undefined : storeOf(replica, peer);
  return store === turn.store ? undefined : store;
}

function attempt(
  turn: SchedulerTurn,
  ticket: Ticket,
  call: DestroyRangeCall,
  deadlineAt: number,
): void {
  const led: Replica[] = [];
  const byLeader = new Map<StoreId, RegionVersion[]>();
  let problem = "";
  for (const replica of replicasOf(turn, call)) {
    const store = remoteLeader(turn, replica);
    if (canPropose(replica)) led.push(replica);
    else if (store === undefined) {
      problem = `region ${replica.region.id} has no leader, or its leader is quarantined`;
    } else {
      const regions = byLeader.getOrInsert(store, []);
      regions.push({ region: regionId(replica), version: epochOf(replica.region).version });
    }
  }
  for (const [to, regions] of byLeader) {
    const message = { type: "destroy_range_request", ...call, regions } as const;
    turn.effects.push({ type: "send", to, message });
  }
  const awaited = [...byLeader.keys()];
  begin(turn, { ticket, call, from: undefined, awaited, deadlineAt, problem }, led);
}

export function onDestroyRangeMessage(
  turn: SchedulerTurn,
  from: StoreId,
  message: DestroyRangeMessage,
): void {
  if (message.type === "destroy_range_request") return onForwarded(turn, from, message);
  const under = clientCalls(turn, message).find(({ call }) => call.id === message.id);
  if (under === undefined || !under.awaited.includes(from)) return;
  const awaited = under.awaited.filter((store) => store !== from);
  update(turn, { ...under, awaited, problem: under.problem || message.error });
}

/** The clients' calls that are in progress for exactly this range. */
const clientCalls = (turn: SchedulerTurn, { startKey, endKey }: DestroyRangeCall): Destruction[] =>
  Array.from(tree.entries(turn.scheduler.destroying), ([, under]) => under).filter(
    ({ call, from }) => from === undefined && call.startKey === startKey && call.endKey === endKey,
  );

function onForwarded(turn: SchedulerTurn, from: StoreId, request: DestroyRangeRequest): void {
  const { id, startKey, endKey, regions } = request;
  const led: Replica[] = [];
  let problem = "";
  for (const { region, version } of regions) {
    const replica = turn.replicas.get(region);
    if (replica !== undefined && canPropose(replica) && epochOf(replica.region).version === version)
      led.push(replica);
    else problem = `region ${region} has changed its leader or range, or its leader is quarantined`;
  }
  const [ticket, call] = [ownTicket(turn), { id, startKey, endKey }];
  // Only the store that the client has called repeats attempts.
  begin(turn, { ticket, call, from, awaited: [], deadlineAt: -Infinity, problem }, led);
}

const canPropose = ({ raft, damaged }: Replica): boolean => isLeader(raft) && damaged === undefined;

/** Proposes the deletion in the regions of `led`. Unlike `KvDeleteRange` it keeps no record. */
function begin(
  turn: SchedulerTurn,
  under: Omit<Destruction, "left">,
  led: readonly Replica[],
): void {
  const { ticket, call } = under;
  const request = DeleteRangeRequest.make({ startKey: call.startKey, endKey: call.endKey });
  let left = 0;
  let { problem, deadlineAt } = under;
  for (const replica of led) {
    const bounds = { start: replica.region.startKey, end: replica.region.endKey };
    const { operations } = deleteRange(request, bounds, wholeChunk([]));
    if (operations.length === 0) continue;
    const objection = objectionToDeletion(turn, replica, operations);
    if (objection !== undefined) {
      if (typeof objection === "string") [problem, deadlineAt] = [objection, -Infinity];
      else problem ||= objection.message;
      continue;
    }
    addToBatch(turn, replica, operations, { ticket, method: "KvDeleteRange", commands: 0 });
    noteDeletion(turn, ticket, operations);
    left += 1;
  }
  update(turn, { ...under, left, problem, deadlineAt });
}

/** Handles one region's apply result, unless the ticket belongs to another method. */
export function onDestroyed(turn: SchedulerTurn, { ticket, error }: ApplyResult): void {
  const under = tree.get(turn.scheduler.destroying, idKey(ticket));
  if (under === undefined) return;
  const left = under.left - 1;
  assert(left >= 0, "each region settles its range once");
  if (left === 0) endDeletion(turn, ticket);
  update(turn, { ...under, left, problem: under.problem || (error?.message ?? "") });
}

/** Repeats the failed attempts that are due, once every region has a leader. */
export function tickDestructions(turn: SchedulerTurn): void {
  const nowMs = turn.now.monotonicMs;
  expireDestructions(turn, nowMs);
  for (const [key] of tree.entries(turn.scheduler.destroying)) {
    // The success of another call may have ended this one.
    const under = tree.get(turn.scheduler.destroying, key);
    if (under?.retryAt === undefined || nowMs < under.retryAt) continue;
    const { ticket, call, deadlineAt } = under;
    const isLed = (one: Replica): boolean =>
      canPropose(one) || remoteLeader(turn, one) !== undefined;
    // With a new id, a duplicate of an earlier response cannot confirm this attempt.
    if (replicasOf(turn, call).every(isLed))
      attempt(turn, ticket, { ...call, id: ownTicket(turn) }, deadlineAt);
  }
}

/** Ends the waits and attempts of the calls whose deadline is at or before `nowMs`. */
export function expireDestructions(turn: SchedulerTurn, nowMs: number): void {
  for (const [, under] of tree.entries(turn.scheduler.destroying)) {
    if (nowMs < under.deadlineAt) continue;
    const [silent] = under.awaited;
    const unconfirmed =
      silent === undefined ? "" : `store ${silent} has not confirmed the deletion`;
    const problem = under.problem || unconfirmed;
    update(turn, { ...under, awaited: [], deadlineAt: -Infinity, problem });
  }
}

/** Keeps the call, or answers it if it waits for nothing more. */
function update(turn: SchedulerTurn, under: Destruction): void {
  const { scheduler } = turn;
  const { ticket, call, from, deadlineAt, problem } = under;
  const nowMs = turn.now.monotonicMs;
  if (under.left + under.awaited.length > 0) {
    scheduler.destroying = tree.set(scheduler.destroying, idKey(ticket), under);
  } else if (problem !== "" && nowMs < deadlineAt) {
    const longestMs = problem.includes(CHECKING) ? CHECK_PAUSE_MS : MAX_PAUSE_MS;
    const retryAt = nowMs + Math.min(nowMs - (deadlineAt - TIMEOUT_MS), longestMs);
    scheduler.destroying = tree.set(scheduler.destroying, idKey(ticket), { ...under, retryAt });
  } else {
    answer(turn, under);
    if (problem !== "" || from !== undefined) return;
    // The client may have given up an earlier call, which must not delete again after this success.
    for (const earlier of clientCalls(turn, call)) {
      if (earlier.deadlineAt > deadlineAt || earlier.deadlineAt <= nowMs) continue;
      if (earlier.left === 0) answer(turn, { ...earlier, problem });
      else update(turn, { ...earlier, awaited: [], deadlineAt: -Infinity, problem });
    }
  }
}

function answer(turn: SchedulerTurn, { ticket, call, from, problem }: Destruction): void {
  turn.scheduler.destroying = tree.remove(turn.scheduler.destroying, idKey(ticket));
  if (from === undefined) return answerClient(turn, ticket, problem);
  const message = { type: "destroy_range_response", ...call, error: problem } as const;
  turn.effects.push({ type: "send", to: from, message });
}

function answerClient(turn: SchedulerTurn, ticket: Ticket, error: string): void {
  const response = UnsafeDestroyRangeResponse.make({ error });
  reply(turn, ticket, { method: "UnsafeDestroyRange", response });
}
