/** Judges each operator when it is planned, and each order when it is first sent. */
import * as idMap from "../../../engine/base/id-map.ts";
import { byId, type RegionInfo } from "../../../engine/placement/catalog/registry.ts";
import type { SchedulerName } from "../../../engine/placement/policy/policy.ts";
import type { SettingName } from "../../../engine/placement/policy/settings.ts";
import {
  type Arrangement,
  arrangementOf,
  type Operator,
  type OperatorPlan,
} from "../../../engine/placement/schedule/operators/operator.ts";
import type { PlacementState } from "../../../engine/placement/state.ts";
import { ConfChangeType } from "../../../engine/protocol/gen/eraftpb.ts";
import type { Peer, Region } from "../../../engine/protocol/gen/metapb.ts";
import type { RegionHeartbeatResponse } from "../../../engine/protocol/gen/pdpb.ts";
import { areMergeable } from "../../../engine/region/merge-state.ts";
import { type Problem, verify } from "../../checkers/published-step.ts";
import { checkName } from "../../checkers/verdict.ts";
import type { PlacementMachine, World } from "../../kernel/world.ts";
import { Knowledge, lags, PLACED } from "./knowledge.ts";
import { runningOperator } from "../../../engine/placement/schedule/operators/controller.ts";

type Observed = ConstructorParameters<typeof Knowledge>[0] & {
  world: World;
  machine: PlacementMachine;
};

const CHECK = checkName("operators");

/** What turns an operator off, by its description. */
const SWITCHES: Readonly<Record<string, SettingName | SchedulerName>> = {
  "add-rule-peer": "enable-make-up-replica",
  "replace-rule-down-peer": "enable-remove-down-replica",
  "replace-rule-offline-peer": "enable-replace-offline-replica",
  "remove-orphan-peer": "enable-remove-extra-replica",
  "move-to-better-location": "enable-location-replacement",
  "balance-leader": "balance-leader-scheduler",
  "balance-region": "balance-region-scheduler",
};

export function checkPlans(member: Observed, before: PlacementState): void {
  const [old, current] = [before.leadership?.scheduling, member.state.leadership?.scheduling];
  if (old === undefined || current === undefined || old.running === current.running) return;
  let known: Knowledge | undefined;
  for (const { region, plan } of idMap.values(current.running)) {
    if (idMap.get(old.running, region)?.plan === plan || plan.priority === "urgent") continue;
    known ??= Object.assign(new Knowledge(member), { slowStore: old.slowStore });
    const info = byId(known.leadership.registry, region)!;
    const problem = switchProblem(known, plan, member.now.wallMs) ?? planProblem(known, info, plan);
    verify(member, CHECK, problem && `starts ${plan.description}, ${problem}`, region);
  }
}

function switchProblem(
  known: Knowledge,
  { description, kind, steps }: OperatorPlan,
  wallMs: number,
): Problem {
  const name = SWITCHES[description];
  const { enabled, pausedUntilMs = 0 } =
    known.state.catalog.policy.schedulers.get(name as SchedulerName) ?? {};
  if (known.settings[name as SettingName] === false || enabled === false || pausedUntilMs > wallMs)
    return `although ${name} is off`;
  if (known.settings["halt-scheduling"] && kind !== "admin" && kind !== "split")
    return "although scheduling is halted";
  if (!/balance|hot/.test(description) || !known.isOverloaded) return undefined;
  if (!known.hasIdleStore) return "in an overload";
  const targets = steps.filter(({ type }) => type === "add_learner" || steps.length === 1);
  return targets.some((step) => "store" in step && known.store(step.store).stats?.isBusy === true)
    ? "towards an overloaded store"
    : undefined;
}

function planProblem(known: Knowledge, info: RegionInfo, plan: OperatorPlan): Problem {
  const { kind, steps, description } = plan;
  const isOptional = /balance|hot|align|merge/.test(description);
  if (isOptional && known.isDenied(info)) return "although a label or a flashback forbids it";
  const goal = goalOf(info, plan);
  for (const step of steps) {
    if (step.type === "merge") {
      const target = byId(known.leadership.registry, step.target.id)!;
      const refusal = step.passive ? undefined : known.mergeRefusal(info, target);
      return refusal && `although ${refusal}`;
    }
    if (!("store" in step)) continue;
    const { isUp, leaderWeight, regionWeight } = known.store(step.store);
    const what = step.type === "transfer_leader" ? "leader" : "peer";
    if (what === "peer" && step.type !== "add_learner") continue;
    const isWanted =
      !isOptional || (what === "peer" ? regionWeight : steps.length > 1 || leaderWeight) !== 0;
    const isExempt = kind === "replica" ? isUp : kind === "merge" && what === "peer";
    const refusal = isExempt ? undefined : known.refusal(step.store, what);
    if (refusal !== undefined)
      return `which gives a ${what} to store ${step.store} that ${refusal}`;
    if (kind === "merge") continue;
    if (!isWanted) return `which gives a ${what} to store ${step.store} of weight 0`;
    if (what === "peer" && known.breaksIsolationLevel(info, step.store, goal))
      return "which breaks the isolation level";
    const second = known.isComplete(info) ? [] : known.leaders(info, "voter");
    if (
      steps.length === 1 &&
      kind !== "replica" &&
      ![...known.leaders(info), ...second].includes(step.store)
    )
      return `although the peer on store ${step.store} may not lead`;
  }
  if (kind === "replica") return repairProblem(known, info, plan, goal);
  if (!steps.some(({ type }) => type === "add_learner")) return undefined;
  if (!known.isMovable(info)) return "although a peer or its store is not healthy";
  return known.score(info, goal) < known.score(info)
    ? "which lowers its fit or isolation"
    : undefined;
}

function repairProblem(
  known: Knowledge,
  info: RegionInfo,
  { steps, description }: OperatorPlan,
  goal: Arrangement,
): Problem {
  const healthy = ({ voters }: Arrangement): number =>
    Math.floor(
      known.score(info, { voters: voters.filter((id) => !lags(info, id)), learners: [] }) / PLACED,
    );
  if (healthy(goal) < healthy(arrangementOf(info))) return "which leaves fewer healthy voters";
  const present = arrangementOf(info);
  const rules = known.rulesOf(info);
  const wanted = rules.reduce((sum, { role, count }) => sum + (role === "learner" ? 0 : count), 0);
  const [had, gets] = [present.voters.length, goal.voters.length];
  if (gets < Math.min(had, wanted)) return "which leaves too few voters";
  if (gets > Math.max(had, wanted) && had > 1)
    return "which adds a voter beside the one it replaces";
  const keepsPeers = rules.length === 1 && !known.settings["enable-remove-extra-replica"];
  if (keepsPeers && steps.some(({ type }) => type === "remove"))
    return "which removes an extra replica";
  const [step] = steps;
  if (step?.type !== "add_learner") return undefined;
  // Under one rule, the first new voter is compared with all other stores.
  const others = [...present.voters, ...present.learners.filter((id) => goal.voters.includes(id))];
  const isSingle = rules.length === 1;
  const scoreWith = (store: number): number =>
    known.score(info, isSingle ? { voters: [...others, store], learners: [] } : goal);
  const score = scoreWith(step.store);
  if (isSingle ? score <= known.score(info) : !known.improves(info, goal))
    return "which improves nothing";
  const refusal = known.refusal(step.store, "peer");
  const isOptional = description === "move-to-better-location";
  if (isOptional && goal.voters.some((id) => lags(info, id))) return "although a voter lags";
  if (isOptional)
    return known.store(step.store).free < 0.2 ? "to a store that is low on space" : undefined;
  const isFull = known.store(step.store).free === 0;
  for (const [id, { isUp, free }] of isSingle ? known.stores : []) {
    if (
      !isUp ||
      free === 0 ||
      [...present.voters, ...present.learners].includes(id) ||
      known.breaksIsolationLevel(info, id, { voters: others, learners: [] })
    )
      continue;
    const gain = scoreWith(id) - score;
    const isFitter = refusal !== undefined && known.refusal(id, "peer") === undefined;
    if (gain > 0 || (gain === 0 && isFitter) || (isFull && gain > -PLACED))
      return `on store ${step.store}, although store ${id} is a better place`;
  }
  return undefined;
}

function goalOf(info: RegionInfo, { steps }: OperatorPlan): Arrangement {
  let { voters, learners } = arrangementOf(info);
  for (const step of steps) {
    const others = (id: number): boolean => "store" in step && id !== step.store;
    if (step.type === "change_roles") ({ voters, learners } = step);
    else if (step.type === "add_learner") learners = [...learners, step.store];
    else if (step.type === "promote")
      [voters, learners] = [[...voters, step.store], learners.filter(others)];
    else if (step.type === "remove")
      [voters, learners] = [voters.filter(others), learners.filter(others)];
  }
  return { voters, learners };
}

/** The peers once a change of members is complete. */
export function peersAfter(
  { peers }: Region,
  { changePeer, changePeerV2 }: RegionHeartbeatResponse,
): readonly Peer[] {
  const changes = changePeer === undefined ? (changePeerV2?.changes ?? []) : [changePeer];
  return [
    ...peers.filter(({ id }) => changes.every(({ peer }) => peer!.id !== id)),
    ...changes.flatMap(({ peer, changeType }) =>
      changeType === ConfChangeType.RemoveNode ? [] : peer!,
    ),
  ];
}

export function checkOrder(
  member: Observed,
  region: number,
  orders: RegionHeartbeatResponse,
): void {
  const known = new Knowledge(member);
  verify(
    member,
    CHECK,
    orderProblem(known, byId(known.leadership.registry, region)!, orders),
    region,
  );
}

/** A voter that the current step demotes cannot lead during that step. */
export function stayingVoters(
  voters: readonly number[],
  operator: Pick<Operator, "plan" | "current"> | undefined,
): readonly number[] {
  const step = operator?.plan.steps[operator.current];
  return step?.type === "change_roles" ? voters.filter((id) => step.voters.includes(id)) : voters;
}

function orderProblem(
  known: Knowledge,
  info: RegionInfo,
  orders: RegionHeartbeatResponse,
): Problem {
  const { region, leader } = info;
  const { target } = orders.merge ?? {};
  if (target !== undefined && !areMergeable({ ...region, isInFlashback: false }, target))
    return `orders a merge into region ${target.id}, which is not adjacent or has other peers`;
  const peers = peersAfter(region, orders);
  const [old, { voters }] = [
    arrangementOf(info).voters,
    arrangementOf({ ...info, region: { ...region, peers } }),
  ];
  if (new Set(peers.map(({ storeId }) => storeId)).size < peers.length)
    return "orders a second peer on one store";
  const next = orders.transferLeader?.peer?.storeId;
  if (!voters.includes(next ?? leader!.storeId) && old.length > 1)
    return "orders a leader that is not a voter";
  const operator = runningOperator(known.leadership, region.id);
  const isMove = operator && new Set(goalOf(info, operator.plan).voters).size === old.length;
  if (isMove && old.length > 2 && voters.length > old.length)
    return "orders an extra voter during a move";
  const staying = stayingVoters(voters, operator);
  for (const { storeId: id } of peers) {
    const [isNew, isPromoted] = [
      region.peers.every(({ storeId }) => storeId !== id),
      voters.includes(id) && !old.includes(id),
    ];
    // A store that is being removed leads only if no other can.
    const isChoice =
      id === next &&
      staying.some(
        (other) => other !== leader!.storeId && known.store(other).isUp && !lags(info, other),
      );
    if ((isNew || isPromoted || isChoice) && !known.store(id).isUp)
      return `orders work for store ${id}, which is not up`;
    if (id === next && info.downPeers.some(({ peer }) => peer?.storeId === id))
      return "orders a leader that is down";
    if (isPromoted && (isNew || lags(info, id)))
      return `promotes the peer on store ${id} without its data`;
    if (
      isPromoted &&
      voters.some((other) => other !== id && known.store(other).node === known.store(id).node)
    )
      return `orders a second voter on the node of store ${id}`;
  }
  const hasQuorum = 2 * voters.filter((id) => !lags(info, id)).length > voters.length;
  return hasQuorum || old.every((id) => voters.includes(id))
    ? undefined
    : "orders voters without a healthy quorum";
}
