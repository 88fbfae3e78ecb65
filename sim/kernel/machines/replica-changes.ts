/** Finds the replicas that a step has changed. An unchanged replica is the same object. */
import * as idMap from "../../../engine/base/id-map.ts";
import type { StoreState } from "../../../engine/store/state.ts";
import type { StoreMachine, World } from "../world.ts";
import {
  RAFT_MESSAGE_PRODUCED,
  REPLICA_CHANGED,
  REPLICA_DETACHED,
  REPLICA_REMOVED,
  type ReplicaChange,
  REPLICAS_CHANGED,
  STORE_CHANGED,
  STORE_STEPPED,
  type StoreTransition,
} from "../events.ts";
import { emit } from "../run-state.ts";
import { isDetached } from "../../../engine/region/detached.ts";

/** Updates `machine.seen` and emits the changes. The result omits detached replicas. */
export function emitChanges(
  world: World,
  machine: StoreMachine,
  state: StoreState,
): readonly ReplicaChange[] {
  const { seen } = machine;
  const { byId } = state.replicas;
  const changes: ReplicaChange[] = [];
  emit(world, STORE_CHANGED, machine, state);
  if (byId === machine.seenReplicas) return changes;
  machine.seenReplicas = byId;
  emit(world, REPLICAS_CHANGED, machine, state);
  for (const replica of idMap.values(byId)) {
    const before = seen.get(replica.region.id);
    if (before === replica) continue;
    seen.set(replica.region.id, replica);
    if (isDetached(replica)) emit(world, REPLICA_DETACHED, machine, before, replica);
    else {
      changes.push([before, replica]);
      emit(world, REPLICA_CHANGED, machine, before, replica);
    }
  }
  if (seen.size === byId.size) return changes;
  for (const [region, replica] of seen) {
    if (idMap.get(byId, region) !== undefined) continue;
    emit(world, REPLICA_REMOVED, machine, replica);
    seen.delete(region);
  }
  return changes;
}

/** Emits the events of a store's step, and returns its changes. */
export function emitStep(
  world: World,
  step: Omit<StoreTransition, "changes">,
): readonly ReplicaChange[] {
  for (const effect of step.effects) {
    if (effect.type !== "send" || effect.message.type !== "raft") continue;
    const { region, from, to, message } = effect.message;
    emit(world, RAFT_MESSAGE_PRODUCED, step.machine, region, from, to, message);
  }
  const changes = emitChanges(world, step.machine, step.after);
  emit(world, STORE_STEPPED, { ...step, changes });
  return changes;
}
