/** Finds the replicas that a step has changed. An unchanged replica is the same object. */
import * as idMap from "../../../engine/base/id-map.ts";
import type { StoreState } from "../../../engine/store/state.ts";
import type { World, StoreMachine } from "../world.ts";
import {
  type ReplicaChange,
  STORE_CHANGED,
  REPLICAS_CHANGED,
  REPLICA_DETACHED,
  REPLICA_CHANGED,
  REPLICA_REMOVED,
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
