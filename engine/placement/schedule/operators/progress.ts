/**
 * Advances an operator by a region's heartbeat. Each step is checked against that heartbeat before
 * it is ordered, because the plan may have been made from an older one.
 */
import { unreachable } from "../../../base/assert.ts";
import { ConfChangeType } from "../../../protocol/gen/eraftpb.ts";
import { Peer, PeerRole } from "../../../protocol/gen/metapb.ts";
import type { ChangePeer } from "../../../protocol/gen/pdpb.ts";
import { areMergeable } from "../../../region/merge-state.ts";
import { isJoint, isLearner, isVoter } from "../../catalog/peer.ts";
import { confVerOf, type RegionInfo, versionOf } from "../../catalog/registry.ts";
import { isDown, isLive, isPending, type StoreHealth } from "../cluster/health.ts";
import { type Nodes, sharedNodeOf, shareNode } from "../cluster/nodes.ts";
import { type ClusterView, rulesAt, type StoreInfo, viewOf } from "../cluster/view.ts";
import { finishOperator, putOperator, runningOperator } from "./controller.ts";
import {
  type Arrangement,
  arrangementOf,
  influenceOf,
  type Operator,
  type OperatorKind,
  type OperatorStep,
} from "./operator.ts";
import { changeOf, isDone, type Order, peerOn } from "./order.ts";
import type { OperatorContext } from "./state.ts";
import { minBy } from "../choice.ts";
import { storeDistance } from "../cluster/store-pool.ts";

/** Returns an id for a new peer, or undefined if more have to be reserved first. */
export type TakeId = () => number | undefined;

/** Steps that wait for no snapshot time out sooner than `operatorMs`. */
const STEP_TIMEOUTS_MS: Partial<Record<OperatorStep["type"], number>> = {
  transfer_leader: 15_000,
  add_learner: 60_000,
  remove: 60_000,
  split: 60_000,
};
/** A store ignores the order to halve a region of one key, so a repair waits only this long. */
const SPLIT_BEFORE_REPAIR_MS = 10_000;

export function isTimedOut(
  { config, now }: OperatorContext,
  { plan, current, sinceMs, snapshotSeenMs = sinceMs }: Operator,
): boolean {
  const stepMs = STEP_TIMEOUTS_MS[plan.steps[current]!.type];
  return stepMs === undefined
    ? now.monotonicMs - Math.max(sinceMs, snapshotSeenMs) >= config.operatorMs
    : now.monotonicMs - sinceMs >= Math.min(stepMs, config.operatorMs);
}

/**
 * The region's leader has been sending a snapshot for `ms`. If that began within the step's time,
 * the step waits for it. Later attempts do not count, so snapshots that keep failing end the step.
 */
export function noteSlowSnapshot(context: OperatorContext, region: number, ms: number): void {
  const operator = runningOperator(context, region);
  const nowMs = context.now.monotonicMs;
  if (operator !== undefined && nowMs - ms < operator.sinceMs + context.config.operatorMs)
    putOperator(context, { ...operator, snapshotSeenMs: nowMs });
}

/** The order to send, if any. `later`: ids for a new peer have to be reserved first. */
export function advance(
  context: OperatorContext,
  info: RegionInfo,
  takeId: TakeId,
  acceptsLeaders?: (store: StoreInfo) => boolean,
): Order | "later" | undefined {
  const operator = runningOperator(context, info.region.id);
  if (operator === undefined) return undefined;
  const { region, plan, order: sent } = operator;
  const end = (status: "success" | "cancel" | "timeout"): undefined => {
    finishOperator(context, region, status);
    return undefined;
  };
  let { current } = operator;
  if (sent !== undefined && isDone(sent, info)) current += 1;
  else if (isStale(operator, info) || blocksRepair(context, operator, info)) return end("cancel");
  else if (promotesLostPeer(context, operator, info)) return end("cancel");
  else if (isTimedOut(context, operator)) return end("timeout");
  else if (sent !== undefined) return sent;
  for (; current < plan.steps.length; current++) {
    const step = plan.steps[current]!;
    const next =
      (plan.unchecked === true ? undefined : obstacle(context, info, step, plan.kind)) ??
      orderOf(viewOf(context), info, step, takeId);
    if (next === "done") continue;
    if (next === "cancel") return end("cancel");
    const order = typeof next === "string" ? undefined : next;
    const hasProgressed = order !== undefined || current !== operator.current;
    putOperator(context, {
      region,
      plan,
      status: "running",
      current,
      order,
      confVer: confVerOf(info.region),
      version: versionOf(info.region),
      createdMs: operator.createdMs,
      sinceMs: hasProgressed ? context.now.monotonicMs : operator.sinceMs,
      snapshotSeenMs: operator.snapshotSeenMs,
      lastAdmin: operator.lastAdmin,
      influence: influenceOf(plan, current, info),
    });
    if (next === "move_leader")
      return transferAway(context, info, step, acceptsLeaders) ?? end("cancel");
    return next === "later" ? next : order;
  }
  return end("success");
}

/** Whether something other than the operator has changed the region. */
function isStale({ plan, current, order, confVer, version }: Operator, info: RegionInfo): boolean {
  const versions = versionOf(info.region) - version;
  if (versions === 0 && confVerOf(info.region) === confVer) return false;
  if (order?.type === "rearrange") return !info.region.peers.some(isJoint);
  // Preparing a merge raises the version once; rolling it back raises it again.
  if (order?.type === "merge") return versions > 1 || !areMergeable(info.region, order.target);
  if (order !== undefined) return true;
  // An eviction may replace an operator whose last order is still being applied, again and again.
  if (plan.kind === "leader" && plan.priority === "high") return false;
  const step = plan.steps[current]!;
  return (
    plan.unchecked !== true && step.type !== "scatter" && !(step.type === "merge" && step.passive)
  );
}

/**
 * Whether the current step waits for a store that is lost or being removed, or is an overdue order
 * to halve a region on such a store. The operator would then only delay the repair, until it times
 * out.
 */
function blocksRepair(
  context: OperatorContext,
  { plan, current, order, sinceMs }: Operator,
  info: RegionInfo,
): boolean {
  const step = plan.steps[current]!;
  const { stores } = viewOf(context);
  const healthOf = (store: number): string => stores.get(store)?.health ?? "gone";
  const isGone = (store: number): boolean => healthOf(store) === "gone";
  const isRemoved = (store: number): boolean => isGone(store) || healthOf(store) === "offline";
  const needsRepair = (): boolean =>
    info.region.peers.some(({ storeId }) => isRemoved(storeId) || healthOf(storeId) === "down");
  // A merge needs every replica.
  if (step.type === "merge") return needsRepair();
  if (step.type === "split")
    return (
      step.keys.length === 0 &&
      order !== undefined &&
      context.now.monotonicMs - sinceMs >= SPLIT_BEFORE_REPAIR_MS &&
      needsRepair()
    );
  if (step.type !== "change_roles")
    return "store" in step && step.type !== "remove" && isRemoved(step.store);
  const { voters } = arrangementOf(info);
  // The leader refuses the order for as long as the new voters lack a live quorum.
  const hasFailed = (store: number): boolean =>
    order !== undefined &&
    (isRemoved(store) || healthOf(store) === "down") &&
    info.region.peers.some((peer) => peer.storeId === store && !isLive(info, peer));
  return (
    step.voters.some((store) => !voters.includes(store) && isRemoved(store)) ||
    2 * step.voters.filter((store) => isGone(store) || hasFailed(store)).length >=
      step.voters.length
  );
}

/** Whether the sent order, which would be repeated, gives a vote to a peer that is lost by now. */
function promotesLostPeer(
  context: OperatorContext,
  { plan, order }: Operator,
  info: RegionInfo,
): boolean {
  if (order === undefined || plan.unchecked === true) return false;
  const changed =
    order.type === "rearrange"
      ? order.changes.map(({ peer }) => peer!)
      : order.type === "promote"
        ? [order.peer]
        : [];
  return changed.some(({ storeId, role }) => {
    const present = peerOn(info, storeId);
    if (role !== PeerRole.Voter || present === undefined || !isLearner(present)) return false;
    return isDown(info, present) || viewOf(context).stores.get(storeId)?.health !== "up";
  });
}

/** The peer that `step` demotes or removes is the leader. */
function transferAway(
  context: OperatorContext,
  info: RegionInfo,
  step: OperatorStep,
  acceptsLeaders: (store: StoreInfo) => boolean = () => true,
): Order | undefined {
  const { stores } = viewOf(context);
  const others = info.region.peers.filter(
    (peer) =>
      isVoter(peer) &&
      peer.id !== info.leader?.id &&
      !isDown(info, peer) &&
      (step.type !== "change_roles" || step.voters.includes(peer.storeId)),
  );
  const on = (health: StoreHealth): readonly Peer[] =>
    others.filter(({ storeId }) => stores.get(storeId)?.health === health);
  // If the stores of all voters are being removed, one of them must lead meanwhile.
  const staying = [...on("up"), ...on("offline")];
  const ready = staying.filter((one) => !isPending(info, one));
  const peer =
    ready.find(({ storeId }) => acceptsLeaders(stores.get(storeId)!)) ?? ready[0] ?? staying[0];
  return peer && { type: "transfer_leader", peer };
}

type Obstacle = "wait" | "cancel" | "move_leader" | undefined;

/** Why a step is not safe now. */
function obstacle(
  context: OperatorContext,
  info: RegionInfo,
  step: OperatorStep,
  kind: OperatorKind,
): Obstacle {
  const { stores } = viewOf(context);
  const isSilent = (store: number): boolean =>
    info.downPeers.some(({ peer }) => peer?.storeId === store);
  const isLost = (store: number): boolean => stores.get(store)?.health !== "up" || isSilent(store);
  const lags = (store: number): boolean =>
    info.pendingPeers.some(({ storeId }) => storeId === store);
  // If only a new voter can lead, a repair demotes the leader, which then hands over.
  const handsOverLater = (): boolean =>
    kind === "replica" &&
    step.type === "change_roles" &&
    step.voters.some((store) => !arrangementOf(info).voters.includes(store)) &&
    transferAway(context, info, step) === undefined;
  const checkQuorum = (voters: readonly number[]): Obstacle => {
    if (!voters.includes(info.leader?.storeId ?? 0) && !handsOverLater()) return "move_leader";
    const live = voters.filter((store) => {
      const health = stores.get(store)?.health ?? "gone";
      // A repair cannot wait for a store that answers the leader and does not reach PD.
      const counts =
        kind === "replica" ? health !== "gone" : health === "up" || health === "offline";
      return counts && !isSilent(store);
    });
    if (live.length * 2 <= voters.length) return "cancel";
    return live.filter((store) => !lags(store)).length * 2 > voters.length ? undefined : "wait";
  };
  const { voters } = arrangementOf(info);
  switch (step.type) {
    case "add_learner":
    case "catch_up":
    case "promote":
    case "transfer_leader":
      if (isLost(step.store)) return "cancel";
      return lags(step.store) ? "wait" : undefined;
    case "change_roles": {
      const joining = step.voters.filter((store) => !voters.includes(store));
      if (joining.some(isLost)) return "cancel";
      const found = checkQuorum(step.voters);
      // An eviction of the voter that leads meanwhile would replace a scheduler's operator.
      const isReplaceable = kind !== "replica" && kind !== "admin";
      return found === "move_leader" && isReplaceable && joining.some(lags) ? "wait" : found;
    }
    case "remove":
      return checkQuorum(voters.filter((store) => store !== step.store));
    default:
      return undefined;
  }
}

type Next = Order | "done" | "wait" | "later" | "cancel" | "move_leader";

function orderOf(view: ClusterView, info: RegionInfo, step: OperatorStep, takeId: TakeId): Next {
  const peer = "store" in step ? peerOn(info, step.store) : undefined;
  switch (step.type) {
    case "add_learner": {
      if (peer !== undefined) return "done";
      const id = takeId();
      if (id === undefined) return "later";
      return {
        type: step.type,
        peer: Peer.make({ id, storeId: step.store, role: PeerRole.Learner }),
      };
    }
    case "catch_up":
      if (peer === undefined) return "cancel";
      return isPending(info, peer) ? "wait" : "done";
    case "promote":
      if (peer === undefined) return "cancel";
      return isVoter(peer) ? "done" : promotion(view, info, peer, step.outgoing ?? []);
    case "remove":
      return peer === undefined ? "done" : { type: step.type, peer };
    case "transfer_leader":
      if (peer === undefined || !isVoter(peer)) return "cancel";
      return peer.id === info.leader?.id ? "done" : { type: step.type, peer };
    case "change_roles":
      return roleChanges(view.nodes, info, step);
    case "split":
      return { type: "split", keys: step.keys, version: versionOf(info.region) };
    case "merge":
      return step.passive
        ? mergeOutcome(step.target, info)
        : { type: "merge", target: step.target };
    case "scatter":
      return "wait";
    default:
      return unreachable(step);
  }
}

/** The target's range grows by the merge. Any other change of its epoch makes the merge fail. */
function mergeOutcome(before: RegionInfo["region"], { region }: RegionInfo): Next {
  const endGrew = before.endKey !== "" && (region.endKey === "" || region.endKey > before.endKey);
  if (region.startKey < before.startKey || endGrew) return "done";
  return versionOf(region) === versionOf(before) && confVerOf(region) === confVerOf(before)
    ? "wait"
    : "cancel";
}

/** The voters that lose their votes in the change that gives one to `store`. */
function replacedBy(
  view: ClusterView,
  info: RegionInfo,
  store: number,
  outgoing: readonly number[],
): readonly number[] {
  const { voters } = arrangementOf(info);
  const onNode = voters.filter((voter) => shareNode(view.nodes, voter, store));
  if (onNode.length > 0) return onNode;
  const rules = rulesAt(view, info.region.startKey);
  // Two voters need the same stores as the joint change of an only voter, and allow a transfer.
  if (voters.length === 1 && rules.every(({ isolationLevel }) => isolationLevel === "")) return [];
  const nearest = minBy(
    outgoing,
    (voter) =>
      2 * storeDistance(view, rules, voter, store) + Number(voter === info.leader?.storeId),
  );
  return nearest === undefined ? [] : [nearest];
}

/** A replacement is one joint change, so that no location has the old and the new voter at once. */
function promotion(
  view: ClusterView,
  info: RegionInfo,
  peer: Peer,
  outgoing: readonly number[],
): Next {
  const { voters, learners } = arrangementOf(info);
  const replaced = replacedBy(view, info, peer.storeId, outgoing);
  if (replaced.length === 0) return { type: "promote", peer: { ...peer, role: PeerRole.Voter } };
  const staying = voters.filter((store) => !replaced.includes(store));
  // An only voter hands over its leadership when the change is committed.
  if (staying.length > 0 && replaced.includes(info.leader?.storeId ?? 0)) return "move_leader";
  const live = staying.filter((store) => isLive(info, peerOn(info, store)!));
  if (outgoing.length > 0 && 2 * live.length < staying.length) return "wait";
  return roleChanges(view.nodes, info, {
    voters: [...staying, peer.storeId],
    learners: [...learners, ...replaced],
  });
}

function roleChanges(nodes: Nodes, info: RegionInfo, { voters, learners }: Arrangement): Next {
  if (voters.some((store) => peerOn(info, store) === undefined)) return "cancel";
  const { peers } = info.region;
  const isPromoted = (peer: Peer): boolean => voters.includes(peer.storeId) && !isVoter(peer);
  const promoted = peers.filter(isPromoted).map(({ storeId }) => storeId);
  if (sharedNodeOf(nodes, promoted, voters) !== undefined) return "cancel";
  if (peers.some((peer) => isPromoted(peer) && isPending(info, peer))) return "wait";
  const changes = peers.flatMap((peer): readonly ChangePeer[] => {
    if (isPromoted(peer))
      return [changeOf({ ...peer, role: PeerRole.Voter }, ConfChangeType.AddNode)];
    if (voters.includes(peer.storeId)) return [];
    if (isVoter(peer))
      return [changeOf({ ...peer, role: PeerRole.Learner }, ConfChangeType.AddLearnerNode)];
    return learners.includes(peer.storeId) ? [] : [changeOf(peer, ConfChangeType.RemoveNode)];
  });
  if (changes.length === 0) return "done";
  // A joint change must affect a voter.
  const affectsVoter = changes.some(({ changeType }) => changeType !== ConfChangeType.RemoveNode);
  return { type: "rearrange", changes: affectsVoter ? changes : changes.slice(0, 1) };
}
