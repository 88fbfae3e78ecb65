/**
 * Membership changes that are requested or ordered but not finished. A region may come to need the
 * servers that they involve, so those must be healed.
 */
import { ConfChangeType } from "../../engine/protocol/gen/eraftpb.ts";
import { type Peer, PeerRole } from "../../engine/protocol/gen/metapb.ts";
import type { ChangePeer } from "../../engine/protocol/gen/pdpb.ts";
import { finishedOperators, runningOperators } from "../../engine/placement/admin/queries.ts";
import { byId } from "../../engine/placement/catalog/registry.ts";
import { changeOf, type Order } from "../../engine/placement/schedule/operators/order.ts";
import type { Arrangement } from "../../engine/placement/schedule/operators/operator.ts";
import type { PlacementMachine, World } from "../kernel/world.ts";

/** Per region, the store ids of each pending configuration. */
export type PendingChanges = ReadonlyMap<number, readonly Arrangement[]>;

type Add = (region: number, requested: Arrangement) => void;

export function pendingChangesOf(world: World): PendingChanges {
  const pendingChanges = new Map<number, readonly Arrangement[]>();
  const add: Add = (region, requested) => {
    pendingChanges.set(region, [...(pendingChanges.get(region) ?? []), requested]);
  };
  for (const member of world.members) requestedOf(member, add);
  // Operator steps still in flight.
  for (const event of world.queue.events) {
    if (event.type !== "answer" || event.outcome.type !== "reply") continue;
    const { reply } = event.outcome;
    if (reply.method !== "RegionHeartbeat") continue;
    const { regionId, changePeer, changePeerV2 } = reply.response;
    const removal = changePeer?.changeType === ConfChangeType.RemoveNode ? [changePeer] : [];
    const changes = changePeerV2?.changes ?? removal;
    if (changes.length === 0) continue;
    for (const { state } of world.members) {
      const known = state && byId(state.leadership?.registry ?? state.catalog.regions, regionId);
      if (known !== undefined) add(regionId, arrangedBy(known.region.peers, changes));
    }
  }
  return pendingChanges;
}

/** Changes that a PD member has accepted or ordered. */
function requestedOf({ state, inbox }: PlacementMachine, add: Add): void {
  for (const input of inbox) {
    if (input.type !== "admin" || input.order.type !== "rearrange_region") continue;
    add(input.order.region, input.order);
  }
  const leadership = state?.leadership;
  if (leadership === undefined) return;
  const operators = [...finishedOperators({ leadership }), ...runningOperators(leadership)];
  const latest = new Map(operators.map((operator) => [operator.region, operator]));
  for (const { region, order, plan, current, status } of latest.values()) {
    for (const step of plan.steps.slice(order === undefined ? current : current + 1)) {
      if (step.type === "change_roles") add(region, step);
    }
    const known = byId(leadership.registry, region);
    // An administrator's removal is ordered at the next heartbeat, whatever has failed by then.
    const next = plan.kind === "admin" && status === "running" ? plan.steps[current] : undefined;
    const leaving = known?.region.peers.find(
      ({ storeId }) => next?.type === "remove" && storeId === next.store,
    );
    if (known !== undefined && leaving !== undefined)
      add(region, arrangedBy(known.region.peers, [changeOf(leaving, ConfChangeType.RemoveNode)]));
    if (status === "success" || order === undefined || known === undefined) continue;
    const changes = changesOf(order);
    if (changes.length > 0) add(region, arrangedBy(known.region.peers, changes));
  }
}

/** The changes of `order` that may cost the region a member that it needs. */
function changesOf(order: Order): readonly ChangePeer[] {
  if (order.type === "rearrange") return order.changes;
  return order.type === "remove" ? [changeOf(order.peer, ConfChangeType.RemoveNode)] : [];
}

/** The stores of all who may vote when `changes` are made, and of their learners. */
function arrangedBy(peers: readonly Peer[], changes: readonly ChangePeer[]): Arrangement {
  const isLearner = ({ role }: Peer): boolean => role === PeerRole.Learner;
  const stores = (some: readonly Peer[]): number[] => some.map(({ storeId }) => storeId);
  const voters = new Set(stores(peers.filter((peer) => !isLearner(peer))));
  const learners = new Set(stores(peers.filter(isLearner)));
  for (const { peer, changeType } of changes) {
    if (peer === undefined) continue;
    voters.delete(peer.storeId);
    learners.delete(peer.storeId);
    if (changeType === ConfChangeType.AddNode) voters.add(peer.storeId);
    if (changeType === ConfChangeType.AddLearnerNode) learners.add(peer.storeId);
  }
  return { voters: [...voters], learners: [...learners] };
}
