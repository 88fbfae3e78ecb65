/**
 * PD's leader: winning and losing leadership, proposing commands, answering applied ones, and
 * renewing timestamps, ids and region records.
 */
import { assert, unreachable } from "../base/assert.ts";
import { idKey } from "../base/big-endian.ts";
import * as tree from "../base/tree.ts";
import { plusIndex } from "../base/ids.ts";
import type { LogIndex, PeerId, Term } from "../base/ids.ts";
import { itemsOf, queueOf } from "../base/queue.ts";
import { StoreState } from "../protocol/gen/metapb.ts";
import { UNAVAILABLE } from "../protocol/status.ts";
import { applied, leaseReadIndex, leaseTime } from "../raft/query.ts";
import { NOBODY } from "../raft/roles.ts";
import type { RaftEffect, Role } from "../raft/types.ts";
import type { Answer } from "./answer.ts";
import { answer, answerApplied, checkCluster } from "./calls/calls.ts";
import { memberOf } from "./catalog/peers.ts";
import { clusterIdFrom } from "./catalog/catalog.ts";
import { encodeCommand } from "./catalog/command-codec.ts";
import type { Outcome } from "./catalog/command.ts";
import { isUnrecorded, win, withIds, withOracle } from "./leadership.ts";
import type { Held, Leadership, Purpose } from "./leadership.ts";
import { nextWindow, withLimit, withoutProposal } from "./oracle/oracle.ts";
import { beginIfReady, windowCommand } from "./clock.ts";
import { byId, allReported, loadOf, size } from "./catalog/registry.ts";
import { afterRaise, afterRebuild } from "./admin/recovery.ts";
import { amend, withContext, keepHeld } from "./turn.ts";
import type { Proposal, Turn } from "./turn.ts";
import { refusalOf } from "./schedule/jobs/bulk-jobs.ts";
import { awaitRemoval } from "./admin/removals.ts";
import { deliver } from "./deliver.ts";
import { noteLeader } from "./leader-priority.ts";
import { awaitsReport } from "./waiting-lookups.ts";

/** Clients ask another member when an error contains this text. */
export const NOT_LEADER = "not leader";

/** Regions recorded by one command. */
const MOST_RECORDS = 256;
const MAX_RECORD_BYTES = 1 << 20;

/**
 * Calls that depend only on the leader's own window and timers, so a slow disk need not delay them.
 */
const FROM_MEMORY: ReadonlySet<Held["call"]["method"]> = new Set(["Tso", "LeaseKeepAlive"]);

/** Role, term or known leader of the member has changed. */
export function onStatus(turn: Turn, role: Role, term: Term, leader: PeerId | undefined): void {
  const { draft } = turn;
  const { leadership } = draft;
  noteLeader(turn, leader);
  if (leadership !== undefined && (role !== "leader" || leadership.term !== term)) {
    lose(turn, leadership);
    const fields = { term: leadership.term, leader: memberOf(leader ?? NOBODY) };
    turn.effects.push({ type: "log", level: "info", message: "lost PD leadership", fields });
  }
  if (role !== "leader" || draft.leadership !== undefined) return;
  draft.leadership = win(term, draft.catalog, turn.now);
  turn.effects.push({ type: "log", level: "info", message: "became PD leader", fields: { term } });
}

/** The member stops taking part, so all waiting calls are refused. */
export function abdicate(turn: Turn): void {
  const { leadership } = turn.draft;
  if (leadership !== undefined) lose(turn, leadership);
}

/** Refuses all waiting calls, and drops the leader's state. */
function lose(turn: Turn, leadership: Leadership): void {
  turn.draft.leadership = undefined;
  for (const { purpose } of leadership.waiters) {
    if (purpose.type === "admin" && purpose.removes !== undefined)
      awaitRemoval(turn, purpose.ticket, purpose.removes);
    else turnAway(turn, purpose, NOT_LEADER);
  }
  for (const { purpose } of turn.proposals) turnAway(turn, purpose, NOT_LEADER);
  turn.proposals = [];
  for (const { ticket, caller } of leadership.scheduling.splitJobs) {
    if (caller === "admin") turnAway(turn, { type: "admin", ticket }, NOT_LEADER);
    else turn.effects.push({ type: "refuse", ticket, code: UNAVAILABLE, message: NOT_LEADER });
  }
  for (const job of leadership.scheduling.bulkJobs)
    turn.effects.push(refusalOf(job, UNAVAILABLE, NOT_LEADER));
  for (const { ticket } of itemsOf(leadership.held)) {
    turn.effects.push({ type: "refuse", ticket, code: UNAVAILABLE, message: NOT_LEADER });
  }
}

/** Ends a waiting call whose outcome is unknown. */
function turnAway(turn: Turn, purpose: Purpose, message: string): void {
  if (purpose.type === "call") {
    const { ticket } = purpose;
    turn.effects.push({ type: "refuse", ticket, code: UNAVAILABLE, message });
  } else if (purpose.type === "admin") {
    turn.effects.push({ type: "admin_done", ticket: purpose.ticket, ok: false, message });
  }
}

/** Raft has appended the last proposal's commands from index `first` on. */
export function onProposed(turn: Turn, first: LogIndex): void {
  const { leadership } = turn.draft;
  assert(leadership !== undefined, "only a leader proposes");
  const waiters = turn.proposing.map(({ purpose }, i) => ({ index: plusIndex(first, i), purpose }));
  amend(turn, { waiters: [...leadership.waiters, ...waiters] });
  turn.proposing = [];
}

type DropReason = Extract<RaftEffect, { readonly type: "proposal_dropped" }>["reason"];

const WHY_DROPPED: Readonly<Record<DropReason, string>> = {
  not_leader: NOT_LEADER,
  transferring: NOT_LEADER,
  too_many_pending: "too many proposals are pending",
  change_in_progress: "another membership change is in progress",
  invalid_change: "no other voter would remain",
  quorum_behind: "the other members lag too far behind",
  quorum_silent: "no quorum of the other members is reachable",
  voters_lacking: "the other members have lost their data",
};

/** Raft has dropped the last proposal. */
export function onDropped(turn: Turn, reason: DropReason): void {
  turn.dropped = true;
  for (const { purpose } of turn.proposing) {
    if (turn.draft.leadership !== undefined) withdraw(turn, turn.draft.leadership, purpose);
    turnAway(turn, purpose, WHY_DROPPED[reason]);
  }
  turn.proposing = [];
}

/** Notes that what `purpose` stands for has to be proposed again. */
function withdraw(turn: Turn, leadership: Leadership, purpose: Purpose): void {
  switch (purpose.type) {
    case "cluster":
      return amend(turn, { drawing: false });
    case "window":
      return amend(turn, { oracle: withoutProposal(leadership.oracle) });
    case "ids":
      return amend(turn, { ids: { ...leadership.ids, asked: false } });
    case "regions": {
      const unrecorded = purpose.ids.reduce(
        (ids, id) => tree.set(ids, idKey(id), id),
        leadership.unrecorded,
      );
      return amend(turn, { unrecorded, recording: false });
    }
    case "call":
    case "admin":
    case "burial":
    case "recovery":
    case "marks":
    case "expiry":
    case "client_gc":
    case "lease_expiry":
    case "pre_alloc":
    case "level":
    case "membership":
      return undefined;
    default:
      return unreachable(purpose);
  }
}

/** The entry at `index` is applied. `outcome` is undefined for the empty entry of a new leader. */
export function onApplied(
  turn: Turn,
  index: LogIndex,
  term: Term,
  outcome: Outcome | undefined,
): void {
  const { catalog, leadership } = turn.draft;
  if (leadership === undefined || leadership.term !== term) return;
  if (!leadership.ready) beginIfReady(turn, term);
  // The bootstrap adds the first region, before any store has reported it.
  else if (size(leadership.registry) === 0) amend(turn, { registry: catalog.regions });
  if (outcome?.type === "raised") turn.draft.leadership = afterRaise(leadership, outcome.windowEnd);
  const [waiter, ...others] = leadership.waiters;
  if (waiter?.index !== index) return;
  assert(outcome !== undefined, "nobody waits for an empty entry");
  amend(turn, { waiters: others });
  conclude(turn, waiter.purpose, outcome);
}

function conclude(turn: Turn, purpose: Purpose, outcome: Outcome): void {
  const { leadership } = turn.draft;
  assert(leadership !== undefined, "only a leader waits");
  switch (purpose.type) {
    case "call": {
      const { ticket, call } = purpose;
      const ended = deliver(
        turn,
        ticket,
        call,
        withContext(turn, (d) => answerApplied(d, call, outcome)),
      );
      assert(ended, "a call that was applied is answered");
      return undefined;
    }
    case "recovery":
      return amend(turn, {
        recovery: leadership.recovery && { ...leadership.recovery, isRecorded: true },
      });
    case "admin": {
      if (outcome.type === "rebuilt")
        turn.draft.leadership = afterRebuild(leadership, turn.draft.catalog, turn.now);
      const message = outcome.type === "refused" ? outcome.message : "";
      const ok = outcome.type !== "refused";
      turn.effects.push({ type: "admin_done", ticket: purpose.ticket, ok, message });
      return undefined;
    }
    case "burial":
    case "marks":
    case "expiry":
    case "client_gc":
    case "lease_expiry":
    case "pre_alloc":
    case "level":
    case "membership":
      return undefined;
    case "cluster":
      return amend(turn, { drawing: false });
    case "window": {
      const { windowMs } = turn.draft.config;
      return amend(turn, { oracle: withLimit(leadership.oracle, purpose.end, turn.now, windowMs) });
    }
    case "ids":
      assert(outcome.type === "ids", "a reservation yields ids");
      turn.draft.leadership = withIds(leadership, outcome.first, outcome.count);
      return undefined;
    case "regions":
      return amend(turn, { recording: false });
    default:
      return unreachable(purpose);
  }
}

/**
 * Answers every call that can be answered now, in order; calls of one method never overtake each
 * other, except for those that wait for a report. A call sees all that was committed when it
 * arrived, as followers may have sent that to watches.
 */
export function serve(turn: Turn): void {
  const { draft, now } = turn;
  const { leadership, raft, catalog } = draft;
  if (leadership === undefined || !leadership.ready || leadership.held.length === 0) return;
  // Without a valid lease another member may lead already and have granted later timestamps.
  const readIndex = leaseReadIndex(raft, leaseTime(now, raft.config));
  if (catalog.clusterId === undefined || readIndex === undefined) return;
  let blocked: Set<string> | undefined;
  const held: Held[] = [];
  const lookups: Held[] = [];
  for (const waiting of itemsOf(leadership.held)) {
    const { ticket, call } = waiting;
    if (awaitsReport(turn, waiting)) {
      lookups.push(waiting);
      held.push(waiting.readIndex === undefined ? { ...waiting, readIndex } : waiting);
      continue;
    }
    const isBehind =
      !FROM_MEMORY.has(call.method) && applied(raft) < (waiting.readIndex ?? readIndex);
    const given =
      isBehind || blocked?.has(call.method) === true
        ? ({ type: "later" } as const)
        : answerHeld(turn, call);
    if (deliver(turn, ticket, call, given)) continue;
    blocked ??= new Set();
    blocked.add(call.method);
    held.push(waiting.readIndex === undefined ? { ...waiting, readIndex } : waiting);
  }
  keepHeld(turn, queueOf(held));
  // A heartbeat behind a lookup may have brought its route.
  if (lookups.some((waiting) => !awaitsReport(turn, waiting))) serve(turn);
}

function answerHeld(turn: Turn, call: Held["call"]): Answer {
  const refusal = checkCluster(turn.draft.catalog, call);
  return refusal ?? withContext(turn, (context) => answer(context, call));
}

/** Refuses calls that have waited too long for this leader to become able to answer. */
export function expireHeld(turn: Turn): void {
  const { leadership, config } = turn.draft;
  if (leadership === undefined) return;
  const nowMs = turn.now.monotonicMs;
  const [oldest] = itemsOf(leadership.held);
  if (oldest === undefined || nowMs < oldest.sinceMs + config.holdMs) return;
  const held: Held[] = [];
  const message = `${NOT_LEADER}: leadership is not confirmed`;
  for (const waiting of itemsOf(leadership.held)) {
    const { ticket, sinceMs } = waiting;
    if (nowMs < sinceMs + config.holdMs) held.push(waiting);
    else turn.effects.push({ type: "refuse", ticket, code: UNAVAILABLE, message });
  }
  keepHeld(turn, queueOf(held));
}

/**
 * Ends the removal of a store that has no peer left. Only once all regions have reported does the
 * leader know that.
 */
export function buryDrained(turn: Turn): void {
  const { leadership, catalog } = turn.draft;
  if (leadership?.ready !== true) return;
  const { registry, waiters } = leadership;
  const drained = catalog.stores.find(
    ({ id, state }) => state === StoreState.Offline && loadOf(registry, id).peers === 0,
  );
  if (drained === undefined || !allReported(registry)) return;
  if (waiters.some(({ purpose }) => purpose.type === "burial")) return;
  const state = StoreState.Tombstone;
  turn.proposals.push({
    command: { type: "set_store_state", store: drained.id, state, destroyed: false },
    purpose: { type: "burial" },
  });
}

/** Proposes what the leadership itself needs: a cluster id, a window, ids, records of regions. */
export function attend(turn: Turn): void {
  const { leadership } = turn.draft;
  if (leadership === undefined || !leadership.ready || turn.dropped) return;
  drawCluster(turn, leadership);
  // Ids are skipped before a new window hides how old the catalog was.
  reserveIds(turn);
  extendWindow(turn);
  recordRegions(turn);
}

function drawCluster(turn: Turn, leadership: Leadership): void {
  const { catalog, config } = turn.draft;
  if (catalog.clusterId !== undefined || leadership.drawing) return;
  const clusterId = clusterIdFrom(config.clusterIdSeed);
  turn.proposals.push({
    command: { type: "draw_cluster", clusterId },
    purpose: { type: "cluster" },
  });
  amend(turn, { drawing: true });
}

function extendWindow(turn: Turn): void {
  const { leadership, config } = turn.draft;
  assert(leadership !== undefined, "only a leader extends its window");
  const window = nextWindow(leadership.oracle, config.windowMs);
  if (window === undefined) return;
  turn.draft.leadership = withOracle(leadership, window.oracle);
  const end = window.limit;
  const command = windowCommand(turn, window.oracle.estimate, end, window.lengthMs);
  turn.proposals.push({ command, purpose: { type: "window", end } });
}

function reserveIds(turn: Turn): void {
  const { leadership, config } = turn.draft;
  assert(leadership !== undefined, "only a leader reserves ids");
  const { ids } = leadership;
  if (ids.wanted + ids.skip === 0 || ids.asked) return;
  const count = ids.skip + Math.max(ids.wanted, config.idBatch);
  turn.proposals.push({ command: { type: "reserve_ids", count }, purpose: { type: "ids" } });
  amend(turn, { ids: { ...ids, asked: true } });
}

function recordRegions(turn: Turn): void {
  const { leadership, catalog } = turn.draft;
  assert(leadership !== undefined, "only a leader records regions");
  const { unrecorded, recording, registry } = leadership;
  if (recording || unrecorded.size === 0) return;
  const ids: number[] = [];
  const rest = tree.edit(unrecorded);
  let bytes = 0;
  for (const [key, id] of tree.entries(unrecorded)) {
    rest.remove(key);
    const region = byId(registry, id)?.region;
    bytes += region === undefined ? 0 : region.startKey.length + region.endKey.length;
    if (ids.push(id) === MOST_RECORDS || bytes >= MAX_RECORD_BYTES) break;
  }
  const regions = ids
    .map((id) => byId(registry, id))
    .filter((info) => info !== undefined)
    .filter((info) => isUnrecorded(byId(catalog.regions, info.region.id), info))
    .map((info) => info.region);
  amend(turn, { unrecorded: rest.done(), recording: regions.length > 0 });
  if (regions.length === 0) return;
  turn.proposals.push({
    command: { type: "record_regions", regions },
    purpose: { type: "regions", ids },
  });
}

/** Proposes all collected commands to Raft at once. */
export function propose(turn: Turn): void {
  const proposals: readonly Proposal[] = turn.proposals;
  assert(proposals.length > 0, "a proposal holds a command");
  assert(turn.proposing.length === 0, "one proposal at a time");
  turn.proposals = [];
  turn.proposing = proposals;
  const commands = proposals.map(({ command }) => encodeCommand(command, turn.draft.wire));
  turn.raftInputs.push({ type: "propose", commands });
}
