/** Operators that an administrator asks for. Each function returns why it refuses, if it does. */
import { unreachable } from "../../base/assert.ts";
import { hex, inRange } from "../../base/bytes.ts";
import { StoreState } from "../../protocol/gen/metapb.ts";
import type { CallContext } from "../answer.ts";
import { isJoint, isVoter } from "../catalog/peer.ts";
import { byId, type RegionInfo } from "../catalog/registry.ts";
import { storeById } from "../catalog/stores.ts";
import { MAX_REPLICAS } from "../policy/settings.ts";
import { MAX_SPLIT_KEYS } from "../schedule/checkers/split-checker.ts";
import { isDown, isPending } from "../schedule/cluster/health.ts";
import { sharedNodeOf } from "../schedule/cluster/nodes.ts";
import { viewOf } from "../schedule/cluster/view.ts";
import {
  addOperator,
  finishOperator,
  runningOperator,
  startOperator,
} from "../schedule/operators/controller.ts";
import { planMove } from "../schedule/filters/moves.ts";
import {
  type Arrangement,
  arrangementOf,
  type Operator,
  type OperatorStep,
  stepsTo,
  withPeerMoved,
} from "../schedule/operators/operator.ts";
import { peerOn } from "../schedule/operators/order.ts";
import { advance } from "../schedule/operators/progress.ts";
import { requestScatter } from "../schedule/jobs/scatter.ts";
import { splitBoundaries, splitKeysProblem } from "../schedule/jobs/split-jobs.ts";
import type { OperatorRequest } from "../admin-types.ts";
import { type Leadership, takeId } from "../leadership.ts";
import { requestMerge } from "../schedule/checkers/merge-checker.ts";
import { draftScheduling } from "../schedule/state.ts";

type Steps = readonly OperatorStep[] | string;

export function addAdminOperator(
  context: CallContext,
  id: number,
  request: OperatorRequest,
): string | undefined {
  if (request.type === "merge-region") return requestMerge(context, id, request.target);
  if (request.type === "scatter-region") return requestScatter(context, id, request.group);
  const info = byId(context.leadership.registry, id);
  if (info === undefined) return `region ${id} not found`;
  if (info.leader === undefined) return `region ${id} has no leader`;
  const steps = stepsFor(context, info, request);
  if (typeof steps === "string") return steps;
  if (steps.length === 0) return `region ${id} is already placed as requested`;
  return addOperator(context, info, {
    description: `admin-${request.type}`,
    kind: "admin",
    priority: "urgent",
    steps,
  });
}

function stepsFor(
  context: CallContext,
  info: RegionInfo,
  request: Exclude<OperatorRequest, { type: "scatter-region" | "merge-region" }>,
): Steps {
  const { id, startKey, endKey } = info.region;
  const { voters, learners } = arrangementOf(info);
  const moveTo = (goal: Arrangement): Steps =>
    goalProblem(context, info, goal) ??
    planMove(context, info, goal) ??
    `no store could lead region ${id}`;
  const absent = (store: number): string | undefined =>
    peerOn(info, store) === undefined ? `region ${id} has no peer in store ${store}` : undefined;
  switch (request.type) {
    case "transfer-leader":
      return (
        transferProblem(context, info, request.store) ?? [
          { type: "transfer_leader", store: request.store },
        ]
      );
    case "add-peer":
      return moveTo({ voters: [...voters, request.store], learners });
    case "add-learner":
      return moveTo({ voters, learners: [...learners, request.store] });
    case "remove-peer": {
      const stays = (store: number): boolean => store !== request.store;
      return (
        absent(request.store) ??
        moveTo({ voters: voters.filter(stays), learners: learners.filter(stays) })
      );
    }
    case "transfer-peer":
      return absent(request.from) ?? moveTo(withPeerMoved(info, request.from, request.to));
    case "transfer-region":
      if (request.leader === undefined) return moveTo(request);
      if (!request.voters.includes(request.leader)) return "the leader must be one of the voters";
      return goalProblem(context, info, request) ?? stepsTo(info, request, request.leader);
    case "split-region": {
      if (request.keys.length > MAX_SPLIT_KEYS)
        return `at most ${MAX_SPLIT_KEYS} split keys are allowed`;
      if (request.keys.some((key) => key.length === 0)) return "a split key must not be empty";
      const problem = splitKeysProblem(request.keys);
      if (problem !== undefined) return problem;
      const keys = splitBoundaries(context, request.keys);
      const outside = keys.find((key) => key === startKey || !inRange(key, startKey, endKey));
      return outside === undefined
        ? [{ type: "split", keys }]
        : `key ${hex(outside)} is not inside region ${id}`;
    }
    default:
      return unreachable(request);
  }
}

function goalProblem(
  context: CallContext,
  info: RegionInfo,
  { voters, learners }: Arrangement,
): string | undefined {
  if (info.region.peers.some(isJoint))
    return `region ${info.region.id} is in a joint configuration`;
  if (voters.length === 0) return "a region needs at least one voter";
  const stores = [...voters, ...learners];
  if (stores.length > MAX_REPLICAS) return `a region has at most ${MAX_REPLICAS} peers`;
  if (new Set(stores).size < stores.length) return "a store can hold only one peer of a region";
  // A failed store that is started again answers the leader until PD refuses it.
  const removed = voters.filter(
    (id) => storeById(context.catalog.stores, id)?.state === StoreState.Tombstone,
  );
  if (2 * removed.length >= voters.length)
    return `the voters would have no quorum without the removed store ${removed.join(", ")}`;
  const { stores: known, nodes } = viewOf(context);
  const present = arrangementOf(info).voters;
  const shared = sharedNodeOf(
    nodes,
    voters.filter((id) => !present.includes(id)),
    voters,
  );
  if (shared !== undefined)
    return `stores ${shared.join(" and ")} share a node, which can hold only one voter of a region`;
  const unfit = stores.find(
    (id) => peerOn(info, id) === undefined && known.get(id)?.health !== "up",
  );
  return unfit === undefined
    ? undefined
    : `store ${unfit} ${known.has(unfit) ? "is not up" : "not found"}`;
}

function transferProblem(
  context: CallContext,
  info: RegionInfo,
  store: number,
): string | undefined {
  const { id } = info.region;
  const peer = peerOn(info, store);
  if (peer === undefined || !isVoter(peer)) return `region ${id} has no voter in store ${store}`;
  if (peer.id === info.leader?.id) return `store ${store} already leads region ${id}`;
  const isUp = viewOf(context).stores.get(store)?.health === "up";
  return isUp && !isPending(info, peer) && !isDown(info, peer)
    ? undefined
    : `the peer of region ${id} in store ${store} is pending or down`;
}

/** `transfer_region_leader`: unlike `add_operator`, it does not interrupt a repair. */
export function orderTransfer(context: CallContext, id: number, store: number): string | undefined {
  const info = byId(context.leadership.registry, id);
  if (info === undefined) return `region ${id} not found`;
  return (
    busyProblem(runningOperator(context, id)) ??
    transferProblem(context, info, store) ??
    startNow(context, info, "admin-transfer-leader", [{ type: "transfer_leader", store }])
  );
}

const REARRANGE = "admin-rearrange-region";

export const isRearranging = (leadership: Leadership, region: number): boolean =>
  runningOperator(leadership, region)?.plan.description === REARRANGE;

/**
 * `rearrange_region`: adds learners, then makes one joint change, even if that demotes the leader.
 * Demoted voters are left to the checkers. The simulator tests joint consensus with it.
 */
export function orderRearrangement(
  context: CallContext,
  id: number,
  { voters, learners }: Arrangement,
): string | undefined {
  const info = byId(context.leadership.registry, id);
  if (info === undefined) return `region ${id} not found`;
  const running = runningOperator(context, id);
  const added = [...voters, ...learners].filter((store) => peerOn(info, store) === undefined);
  return (
    (running?.order?.type === "transfer_leader" ? undefined : busyProblem(running)) ??
    goalProblem(context, info, { voters, learners }) ??
    startNow(context, info, REARRANGE, [
      ...added.map((store): OperatorStep => ({ type: "add_learner", store })),
      { type: "change_roles", voters, learners },
    ])
  );
}

function busyProblem(running: Operator | undefined): string | undefined {
  if (running?.order === undefined || running.plan.priority === "low") return undefined;
  return `region ${running.region} already has the operator ${running.plan.description}`;
}

/** Starts an operator only if its first step can be ordered at once. */
function startNow(
  context: CallContext,
  info: RegionInfo,
  description: string,
  steps: readonly OperatorStep[],
): string | undefined {
  const { id } = info.region;
  const trial: CallContext = {
    ...context,
    scheduling: draftScheduling(context.scheduling),
    effects: [],
  };
  startOperator(trial, info, {
    description,
    kind: "admin",
    priority: "urgent",
    steps,
    unchecked: true,
  });
  const order = advance(trial, info, () => takeId(trial));
  if (typeof order === "object") {
    context.leadership = trial.leadership;
    Object.assign(context.scheduling, trial.scheduling);
    context.effects.push(...trial.effects);
    return undefined;
  }
  context.leadership = { ...context.leadership, ids: trial.leadership.ids };
  if (order === "later") return "peer ids are being reserved; try again";
  return runningOperator(trial, id) === undefined
    ? `region ${id} is already placed as requested`
    : `region ${id} has pending learners`;
}

export function cancelOperator(context: CallContext, region: number): string | undefined {
  if (runningOperator(context, region) === undefined) {
    return "operator not found";
  }
  finishOperator(context, region, "cancel");
  return undefined;
}
