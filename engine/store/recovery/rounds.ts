/**
 * A store's part in unsafe recovery: executes PD's plan, makes the result durable and reports its
 * replicas. One call is in flight at most, and none while a plan is executed, so no earlier plan
 * can take effect after a report.
 */
import { assert } from "../../base/assert.ts";
import type { RegionId } from "../../base/ids.ts";
import type { Region } from "../../protocol/gen/metapb.ts";
import {
  StoreHeartbeatRequest,
  type StoreHeartbeatResponse,
  StoreStats,
} from "../../protocol/gen/pdpb.ts";
import type { RecoveryPlan } from "../../protocol/gen/recoverypb.ts";
import { epochOf, isInitialized } from "../../region/descriptor.ts";
import { destroy } from "../../region/destroy.ts";
import { isDetached } from "../../region/detached.ts";
import { type Replica, regionId } from "../../region/replica.ts";
import { logRecords } from "../disk/io.ts";
import { header } from "../pd/header.ts";
import { callPd, isPdCallPending } from "../pd/calls.ts";
import { createRegions } from "./create.ts";
import { applyRemainingLog, detach } from "./detach.ts";
import { reportReplicas } from "./report.ts";
import type { StoreRecovery } from "./state.ts";
import type { RecoveryTurn } from "./turn.ts";
import { registerAgain } from "../pd/registration.ts";
import { keyRangeOf } from "../../base/range-set.ts";
import {
  dropUnreadable,
  inspect,
  needsInspection,
  tablesToVerify,
  verifySome,
} from "./damaged-sources.ts";

const POLL_MS = 100;
const REPLICAS_PER_PAGE = 512;
/** Limits per tick. */
const MAX_REPLICAS = 64;
const MAX_LOG_BYTES = 4 << 20;

/** The response to a regular store heartbeat. */
export function onRecoveryNotice(turn: RecoveryTurn, response: StoreHeartbeatResponse): void {
  if (response.removedAsFailed) {
    turn.effects.push({
      type: "stop",
      reason:
        "this store was removed from the cluster: its data is obsolete, start it with an empty directory",
    });
  } else if (response.supersededBy !== "") {
    const reason = `a copy of this store's directory has registered at ${response.supersededBy}. Only one may run: give a new store an empty directory`;
    turn.effects.push({ type: "stop", reason });
  } else if (response.mustRegister) {
    registerAgain(turn);
  } else if (response.recovery !== undefined) {
    turn.recovery ??= { type: "reporting", round: 0, replicas: [], offset: 0, dueMs: 0 };
  }
}

/** The response to a page of the report. */
export function onRecoveryPlan(turn: RecoveryTurn, plan: RecoveryPlan | undefined): void {
  const { recovery } = turn;
  assert(recovery?.type === "reporting", "only a reporting store asks for a plan");
  if (plan === undefined) turn.recovery = undefined;
  else if (plan.round === recovery.round) turn.recovery = { ...recovery, offset: plan.received };
  else if (plan.round !== 0 && plan.create.every((region) => isOwn(turn, region)))
    turn.recovery = { type: "executing", plan };
}

const isOwn = ({ store }: RecoveryTurn, { peers }: Region): boolean => peers[0]?.storeId === store;

export function tickRecovery(turn: RecoveryTurn): void {
  const { recovery } = turn;
  if (recovery === undefined) return;
  if (recovery.type === "reporting") return sendPage(turn, recovery);
  const { plan } = recovery;
  if (recovery.type === "executing") {
    const sources = plan.create
      .flatMap(({ startKey, endKey }) => turn.replicas.overlapping(startKey, endKey))
      .filter((one) => one.damaged !== undefined && isDetached(one));
    // Damage that was found after the report needs another plan.
    if (sources.some((one) => one.damaged?.unreadable === undefined)) {
      turn.recovery = { type: "executing", plan: { ...plan, create: [] } };
      return;
    }
    if (!detachAndFlush(turn, new Set(plan.detach))) return;
    const { unverified = tablesToVerify(turn, plan) } = recovery;
    if (unverified.length > 0) {
      turn.recovery = { ...recovery, unverified: verifySome(turn, unverified) };
      return;
    }
    const { layers } = turn.storage.tree;
    if (layers.some((layer) => layer === recovery.awaited)) return;
    if (sources.length > 0) {
      dropUnreadable(turn, sources[0]!, plan.create.map(keyRangeOf));
      turn.recovery = { ...recovery, awaited: turn.storage.tree.layers[0]! };
      return;
    }
    for (const region of plan.destroy) {
      const replica = turn.replicas.get(region as RegionId);
      if (replica !== undefined && isDetached(replica))
        destroy(turn, replica, epochOf(replica.region));
    }
    createRegions(turn, plan.create);
    logRecords(turn);
    turn.recovery = { type: "syncing", plan, ticket: turn.lastTicket };
  } else if (turn.disk.unsynced.every(({ ticket }) => ticket >= recovery.ticket)) {
    const replicas = reportReplicas(turn, plan.survivors);
    turn.recovery = { type: "reporting", round: plan.round, replicas, offset: 0, dueMs: 0 };
  }
}

/** True once `regions` are detached, and tables hold the whole log of every detached replica. */
function detachAndFlush(turn: RecoveryTurn, regions: ReadonlySet<number>): boolean {
  const hasWork = (replica: Replica): boolean =>
    isDetached(replica)
      ? needsInspection(replica) ||
        (replica.damaged === undefined && replica.applied < replica.raft.log.last)
      : regions.has(replica.region.id) && isInitialized(replica.region);
  const replicas = turn.replicas.all();
  const due = replicas.filter(hasWork).slice(0, MAX_REPLICAS).map(regionId);
  let bytes = 0;
  for (const region of due) {
    const replica = turn.replicas.get(region)!;
    if (!hasWork(replica) || bytes > MAX_LOG_BYTES) continue;
    bytes += replica.raft.log.bytes;
    if (!isDetached(replica)) detach(turn, replica);
    else if (replica.damaged === undefined) applyRemainingLog(turn, replica);
    else {
      inspect(turn, replica);
      break;
    }
  }
  if (due.length > 0) return false;
  const isFlushed = replicas.filter(isDetached).every(({ flushed, applied }) => flushed >= applied);
  if (!isFlushed) turn.wantsFreeze = true;
  return isFlushed;
}

function sendPage(
  turn: RecoveryTurn,
  recovery: Extract<StoreRecovery, { readonly type: "reporting" }>,
): void {
  const { round, replicas, offset, dueMs } = recovery;
  const now = turn.now.monotonicMs;
  if (now < dueMs || isPdCallPending(turn, { type: "recovery" })) return;
  const end = offset + REPLICAS_PER_PAGE;
  const last = end >= replicas.length;
  turn.recovery = { ...recovery, dueMs: last ? now + POLL_MS : now };
  const request = StoreHeartbeatRequest.make({
    header: header(turn),
    stats: StoreStats.make({ storeId: turn.store }),
    recovery: {
      round,
      process: turn.seed >>> 0,
      offset,
      replicas: replicas.slice(offset, end),
      last,
      electionMs: turn.regionConfig.raft.electionMs + turn.promises.extraMs,
    },
  });
  callPd(turn, { type: "recovery" }, { method: "StoreHeartbeat", request });
}
