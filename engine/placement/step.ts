/**
 * The placement driver's state machine: `step(state, now, inputs)`. A step takes all inputs that
 * have arrived, so that they share one Raft proposal and one disk write.
 */
import { unreachable } from "../base/assert.ts";
import type { Ticket } from "../base/ids.ts";
import type { Now } from "../base/time.ts";
import { UNAVAILABLE } from "../protocol/status.ts";
import { withReachability } from "../raft/delays.ts";
import { refuse } from "./answer.ts";
import { answerAnywhere, isAnsweredAnywhere } from "./calls/anywhere.ts";
import { onScheduleOrder, onScheduleTick } from "./admin/commands.ts";
import { orderRearrangement, orderTransfer } from "./admin/operators.ts";
import { onStoreStateOrder } from "./admin/stores.ts";
import { findPeer } from "./catalog/peers.ts";
import { tickRaft } from "./grace.ts";
import { announcePeers, continueJoining, seekPeer } from "./joining.ts";
import { attend, buryDrained, expireHeld, NOT_LEADER, propose, serve } from "./leader.ts";
import { continueRemoval, promoteLearner, removeMember, transferLeadership } from "./membership.ts";
import { followPriorities } from "./leader-priority.ts";
import { noteNewMembers } from "./new-members.ts";
import { onRecoveryOrder } from "./admin/recovery.ts";
import { tickUnsafeRecovery } from "./recovery/rounds.ts";
import { isRecovering } from "./catalog/recovery-state.ts";
import { cancelSplitJob } from "./schedule/jobs/split-jobs.ts";
import { cancelBulkJob } from "./schedule/jobs/bulk-jobs.ts";
import { pump, retryStalled, tellStorage } from "./replica.ts";
import type { PlacementState } from "./state.ts";
import { amend, withContext, keepHeld, turnOf } from "./turn.ts";
import type { Turn } from "./turn.ts";
import type { AdminOrder, PlacementCall, PlacementEffect, PlacementInput } from "./types.ts";
import { OLDEST_LEVELS } from "../base/features.ts";
import { enqueue, itemsOf, queueOf } from "../base/queue.ts";
import { onMemberLevels, proposeLevel, recordLevel } from "./feature-level.ts";
import { checkRemoved, onDiscovered } from "./discovery.ts";
import { isJoined, onReceived } from "./messages.ts";
import { considerCheckpoint } from "./snapshot/checkpoint.ts";
import { handleSnapshotEvents } from "./snapshot/events.ts";
import { tickReceiving } from "./snapshot/receive.ts";
import { tickSending } from "./snapshot/send.ts";
import { expireLeases } from "./etcd-service/leases.ts";
import { notifyWatches, onStream, tickWatches } from "./etcd-service/watch-streams.ts";
import { onKeyspaceOrder, preAllocate } from "./calls/keyspace-admin.ts";
import { recordMarks } from "./recovery/old-copies.ts";
import { answerRemovals } from "./admin/removals.ts";
import { followClock, reportClocks } from "./clock.ts";
import { sendClock } from "./member-clocks.ts";
import { accessProblem } from "./calls/access.ts";
import { deliver } from "./deliver.ts";

export interface Step {
  readonly state: PlacementState;
  readonly effects: readonly PlacementEffect[];
}

/** Handles `inputs` in order. `state` is not changed. */
export function step(state: PlacementState, now: Now, inputs: readonly PlacementInput[]): Step {
  const turn = turnOf(state, now);
  for (const input of inputs) {
    handle(turn, input);
    pump(turn);
    continueJoining(turn);
  }
  settle(turn);
  notifyWatches(turn);
  answerRemovals(turn, NOT_LEADER);
  recordLevel(turn, turn.draft.catalog.level);
  considerCheckpoint(turn);
  tellStorage(turn, { type: "turn_ended" });
  return { state: turn.draft, effects: turn.effects };
}

function handle(turn: Turn, input: PlacementInput): void {
  switch (input.type) {
    case "tick":
      if (isJoined(turn)) tickRaft(turn);
      else if (turn.draft.opened) seekPeer(turn);
      checkRemoved(turn, turn.draft.catalog.peers);
      if (isJoined(turn)) announcePeers(turn);
      if (isJoined(turn)) sendClock(turn);
      reportClocks(turn);
      tickSending(turn);
      tickReceiving(turn);
      promoteLearner(turn);
      noteNewMembers(turn);
      continueRemoval(turn);
      followPriorities(turn);
      retryStalled(turn);
      buryDrained(turn);
      if (!isRecovering(turn.draft.catalog)) onScheduleTick(turn);
      tickUnsafeRecovery(turn);
      recordMarks(turn);
      expireLeases(turn);
      preAllocate(turn);
      tickWatches(turn);
      return expireHeld(turn);
    case "received":
      turn.draft.delays = withReachability(turn.draft.delays, input.from, true);
      onMemberLevels(turn, input.from, input.levels ?? OLDEST_LEVELS);
      return onReceived(turn, input.from, input.message);
    case "discovered":
      return onDiscovered(turn, input.members);
    case "request":
      return onRequest(turn, input.ticket, input.call);
    case "cancelled":
      return onCancelled(turn, input.ticket);
    case "stream":
      return onStream(turn, input);
    case "admin":
      return onAdmin(turn, input.ticket, input.order);
    case "unreachable": {
      turn.draft.delays = withReachability(turn.draft.delays, input.member, false);
      const peer = findPeer(turn.draft.catalog.peers, input.member)?.id;
      if (peer !== undefined && isJoined(turn)) turn.raftInputs.push({ type: "unreachable", peer });
      return undefined;
    }
    case "written":
    case "write_failed":
      return tellStorage(turn, input);
    default:
      return unreachable(input);
  }
}

/** Runs Raft, answers calls and proposes commands until no proposal is left. */
function settle(turn: Turn): void {
  for (;;) {
    pump(turn);
    handleSnapshotEvents(turn);
    followClock(turn);
    serve(turn);
    attend(turn);
    proposeLevel(turn);
    if (turn.proposals.length === 0) return;
    propose(turn);
  }
}

function onRequest(turn: Turn, ticket: Ticket, call: PlacementCall): void {
  const { catalog, leadership } = turn.draft;
  if (isAnsweredAnywhere(call.method)) {
    const answer =
      catalog.clusterId === undefined
        ? refuse(UNAVAILABLE, "server not started")
        : answerAnywhere(turn.draft, call.method);
    deliver(turn, ticket, call, answer);
    return;
  }
  if (leadership === undefined) {
    deliver(turn, ticket, call, refuse(UNAVAILABLE, NOT_LEADER));
    return;
  }
  keepHeld(turn, enqueue(leadership.held, { ticket, call, sinceMs: turn.now.monotonicMs }));
}

function onCancelled(turn: Turn, ticket: Ticket): void {
  const { leadership } = turn.draft;
  if (leadership === undefined) return;
  withContext(turn, (context) => cancelSplitJob(context, ticket));
  withContext(turn, (context) => cancelBulkJob(context, ticket));
  const waits = (other: { readonly ticket?: Ticket }): boolean => other.ticket !== ticket;
  amend(turn, {
    held: queueOf(itemsOf(leadership.held).filter(waits)),
    waiters: leadership.waiters.filter(({ purpose }) => purpose.type !== "call" || waits(purpose)),
  });
}

function onAdmin(turn: Turn, ticket: Ticket, order: AdminOrder): void {
  const done = (message: string): void => {
    turn.effects.push({ type: "admin_done", ticket, ok: message === "", message });
  };
  const { leadership } = turn.draft;
  if (leadership === undefined || !leadership.ready) return done(NOT_LEADER);
  switch (order.type) {
    case "set_store_state":
      return onStoreStateOrder(turn, ticket, order);
    case "change_policy":
    case "pause_checker":
    case "add_operator":
    case "cancel_operator":
    case "scatter_regions":
    case "split_regions":
      return onScheduleOrder(turn, ticket, order);
    case "keyspace":
      return onKeyspaceOrder(turn, ticket, order.command);
    case "access": {
      const change = { ...order.change, wallMs: Math.max(0, Math.floor(turn.now.wallMs)) };
      const problem = accessProblem(turn.draft.catalog, change);
      if (problem !== undefined) return done(problem);
      const purpose = { type: "admin", ticket } as const;
      return void turn.proposals.push({ command: { type: "access", change }, purpose });
    }
    case "rebuild_catalog":
    case "remove_failed_stores":
    case "abort_recovery":
      return onRecoveryOrder(turn, ticket, order);
    case "transfer_region_leader":
      return done(
        withContext(turn, (context) => orderTransfer(context, order.region, order.store)) ?? "",
      );
    case "rearrange_region":
      return done(
        withContext(turn, (context) => orderRearrangement(context, order.region, order)) ?? "",
      );
    case "transfer_leadership":
      return done(transferLeadership(turn, order.to) ?? "");
    case "remove_member": {
      const problem = removeMember(turn, order.member, order.running === true, ticket);
      return problem === undefined ? undefined : done(problem);
    }
    default:
      return unreachable(order);
  }
}
