/**
 * `UnsafeDestroyRange` deletes all versions and locks of a range. The caller sends it to every
 * store and ensures that the range is unused. TiKV bypasses Raft, so a lagging replica may restore
 * data. Here the deletion goes through the log of each region, which keeps replicas equal and
 * survives crashes. A store proposes it where it leads and forwards it to the other leaders, so its
 * success covers all its replicas however leaders move. After an error the caller retries.
 */
import { assert } from "../../base/assert.ts";
import { idKey } from "../../base/big-endian.ts";
import { allows } from "../../base/features.ts";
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

/** How long a store waits for the stores to which it has forwarded a call. */
const FORWARD_TIMEOUT_MS = 10_000;
/** Tickets of forwarded calls lie above those of any driver, and below those of import batches. */
const FIRST_FORWARDED_TICKET = 2 ** 51;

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
    answerClient(turn, ticket, `the disk has failed at ${turn.disk.failure.file}`);
    return;
  }
  const call = { id: ticket, startKey, endKey };
  const { start, end } = rangeOf(call);
  const led: Replica[] = [];
  const byLeader = new Map<StoreId, RegionVersion[]>();
  let problem = "";
  for (const replica of turn.replicas.overlapping(start, end)) {
    const peer = leader(replica.raft);
    const store = peer === undefined ? undefined : storeOf(replica, peer);
    if (canPropose(replica)) led.push(replica);
    else if (store === undefined || store === turn.store) {
      problem = `region ${replica.region.id} has no leader, or its leader is quarantined`;
    } else if (allows(turn.level, "destroy_range_forwarding")) {
      const regions = byLeader.get(store) ?? [];
      regions.push({ region: regionId(replica), version: epochOf(replica.region).version });
      byLeader.set(store, regions);
    }
  }
  for (const [to, regions] of byLeader) {
    const message = { type: "destroy_range_request", ...call, regions } as const;
    turn.effects.push({ type: "send", to, message });
  }
  begin(turn, { ticket, call, from: undefined, awaited: [...byLeader.keys()], problem }, led);
}

export function onDestroyRangeMessage(
  turn: SchedulerTurn,
  from: StoreId,
  message: DestroyRangeMessage,
): void {
  if (message.type === "destroy_range_request") return onForwarded(turn, from, message);
  const under = tree.get(turn.scheduler.destroying, idKey(message.id));
  if (under?.call.startKey !== message.startKey || under.call.endKey !== message.endKey) return;
  if (!under.awaited.includes(from)) return;
  const awaited = under.awaited.filter((store) => store !== from);
  update(turn, { ...under, awaited, problem: under.problem || message.error });
}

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
  const ticket = (FIRST_FORWARDED_TICKET + takeTicket(turn)) as Ticket;
  begin(turn, { ticket, call: { id, startKey, endKey }, from, awaited: [], problem }, led);
}

const canPropose = ({ raft, damaged }: Replica): boolean => isLeader(raft) && damaged === undefined;

/** Proposes the deletion in the regions of `led`. Unlike `KvDeleteRange` it keeps no record. */
function begin(
  turn: SchedulerTurn,
  under: Omit<Destruction, "left" | "deadlineAt">,
  led: readonly Replica[],
): void {
  const { ticket, call } = under;
  const request = DeleteRangeRequest.make({ startKey: call.startKey, endKey: call.endKey });
  let left = 0;
  for (const replica of led) {
    const bounds = { start: replica.region.startKey, end: replica.region.endKey };
    const { operations } = deleteRange(request, bounds, wholeChunk([]));
    if (operations.length === 0) continue;
    addToBatch(turn, replica, operations, { ticket, method: "KvDeleteRange", commands: 0 });
    noteDeletion(turn, ticket, operations);
    left += 1;
  }
  const deadlineAt = turn.now.monotonicMs + FORWARD_TIMEOUT_MS;
  update(turn, { ...under, left, deadlineAt });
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

/** Stops waiting for other stores in the calls whose deadline is at or before `nowMs`. */
export function expireDestructions(turn: SchedulerTurn, nowMs: number): void {
  for (const [, under] of tree.entries(turn.scheduler.destroying)) {
    if (under.awaited.length === 0 || nowMs < under.deadlineAt) continue;
    const problem = under.problem || `store ${under.awaited[0]} has not confirmed the deletion`;
    update(turn, { ...under, awaited: [], problem });
  }
}

/** Keeps the call, or answers it if it waits for nothing more. */
function update(turn: SchedulerTurn, under: Destruction): void {
  const { destroying } = turn.scheduler;
  const { ticket, call, from, problem } = under;
  if (under.left + under.awaited.length > 0) {
    turn.scheduler.destroying = tree.set(destroying, idKey(ticket), under);
    return;
  }
  turn.scheduler.destroying = tree.remove(destroying, idKey(ticket));
  if (from === undefined) return answerClient(turn, ticket, problem);
  const message = { type: "destroy_range_response", ...call, error: problem } as const;
  turn.effects.push({ type: "send", to: from, message });
}

function answerClient(turn: SchedulerTurn, ticket: Ticket, error: string): void {
  const response = UnsafeDestroyRangeResponse.make({ error });
  reply(turn, ticket, { method: "UnsafeDestroyRange", response });
}
