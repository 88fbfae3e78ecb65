/**
 * After every step of a server: shows the checkers what has changed. Steps change few replicas, and
 * a replica that did not change is the same value as before.
 */
import type { PeerId } from "../../engine/base/ids.ts";
import { peerOf } from "../../engine/placement/catalog/peers.ts";
import type { PlacementEffect } from "../../engine/placement/types.ts";
import { isDetached } from "../../engine/region/detached.ts";
import type { StoreEffect } from "../../engine/store/types.ts";
import type { Replica } from "../../engine/region/replica.ts";
import type { PlacementMachine, StoreMachine, World } from "../kernel/world.ts";
import * as idMap from "../../engine/base/id-map.ts";
import { isInitialized } from "../../engine/region/descriptor.ts";
import { view as viewOf } from "../../engine/store/query.ts";
import { coverReplica } from "../search/store-coverage.ts";
import { groupOf } from "./group.ts";
import { lookAtMember, lookAtMessage } from "./groups.ts";
import { checkHosts } from "./hosts.ts";
import { checkMembers } from "./members.ts";
import { noteSafePoint, noteKeyspaceSafePoints } from "./safe-points.ts";
import { collectedAt, replicaApplied } from "./replicas.ts";
import { noteDetached } from "./survivors.ts";
import { checkDamage } from "./tables.ts";
import { checkRetainedLog } from "./space.ts";
import { checkMergeState, checkRemoval } from "./merges.ts";
import { archiveVersions } from "./version-archive.ts";
import type { ReplicaChange } from "./published/observe.ts";
import { replicasOf } from "../cluster/replicas.ts";

export function afterStoreStep(
  world: World,
  machine: StoreMachine,
  effects: readonly StoreEffect[],
): readonly ReplicaChange[] {
  for (const effect of effects) {
    if (effect.type !== "send" || effect.message.type !== "raft") continue;
    const { region, from, to, message } = effect.message;
    lookAtMessage(world, machine, region, from, to, message);
  }
  const changes: ReplicaChange[] = [];
  lookAtStore(world, machine, changes);
  if (world.stepWatchers.size > 0) for (const watcher of world.stepWatchers) watcher();
  return changes;
}

/** Also after a start, when all replicas are as the disk has them. */
export function lookAtStore(world: World, machine: StoreMachine, changes?: ReplicaChange[]): void {
  const { state, seen } = machine;
  if (state === undefined) return;
  collectedAt(world, state.gc.safePoint);
  if (state.gc.keyspaces.size > 0)
    for (const point of state.gc.keyspaces.values()) collectedAt(world, point);
  if (state.replicas.byId === machine.seenReplicas) return;
  machine.seenReplicas = state.replicas.byId;
  checkRetainedLog(world, machine, state);
  for (const replica of idMap.values(state.replicas.byId)) {
    const region = replica.region.id;
    const before = seen.get(region);
    if (before === replica) continue;
    seen.set(region, replica);
    if (isDetached(replica)) {
      noteDetached(world, machine, before, replica);
      continue;
    }
    changes?.push([before, replica]);
    if (before !== undefined) coverReplica(world, before, replica);
    if (replica.raft !== before?.raft) {
      lookAtMember(world, machine, region, replica.peer.id as PeerId, replica.raft);
    }
    checkMembers(world, machine, before, replica);
    if (replica.region !== before?.region) noteRange(world, replica);
    if (replica.region.peers !== before?.region.peers) checkHosts(world, machine, replica.region);
    checkMergeState(world, machine, before, replica);
    if (replica.damaged !== before?.damaged) checkDamage(world, machine, replica);
    // What is damaged is out of service, and no state that anybody could have applied.
    const counts = replica.damaged === undefined && isInitialized(replica.region);
    if (counts && (replica.applied !== before?.applied || before.damaged !== undefined)) {
      const { startKey, endKey } = replica.region;
      const view = viewOf(state, machine.watched);
      const store = machine.name;
      const tables = machine.watched;
      const index = replica.applied;
      archiveVersions(world, replica, view);
      replicaApplied(world, { region, index, startKey, endKey, view, tables, store });
    }
  }
  if (seen.size > state.replicas.byId.size) forgetDestroyed(world, machine);
}

/** Remembers what a group holds, for when nobody is left to ask. */
function noteRange(world: World, { region }: Replica): void {
  if (!isInitialized(region)) return;
  const group = groupOf(world.checks.groups, region.id);
  const version = region.regionEpoch?.version ?? 0;
  if (version < (group.range?.version ?? 0)) return;
  group.range = { start: region.startKey, end: region.endKey, version };
}

/** A replica that is gone holds no lease and makes no promise any more. */
function forgetDestroyed(world: World, machine: StoreMachine): void {
  const present = new Set(replicasOf(machine).map(({ region }) => region.id));
  for (const [region, replica] of machine.seen) {
    if (present.has(region)) continue;
    if (!isDetached(replica)) checkRemoval(world, machine, replica);
    machine.seen.delete(region);
    const members = world.checks.groups.groups.get(region)?.members;
    const member = members?.get(replica.peer.id as PeerId);
    if (member !== undefined) member.raft = undefined;
  }
}

export function afterPlacementStep(
  world: World,
  machine: PlacementMachine,
  effects: readonly PlacementEffect[],
): void {
  for (const effect of effects) {
    if (effect.type !== "send" || effect.message.type !== "raft") continue;
    const { from, to, message } = effect.message;
    lookAtMessage(world, machine, 0, peerOf(machine.id, from), peerOf(effect.to, to), message);
  }
  lookAtPlacement(world, machine);
}

export function lookAtPlacement(world: World, machine: PlacementMachine): void {
  const { state } = machine;
  if (state === undefined) return;
  noteSafePoint(world, state.catalog.safePoints.gc);
  noteKeyspaceSafePoints(world, state.catalog);
  // Without a peer in the group it has no part in Raft.
  if (state.joining === undefined) {
    lookAtMember(world, machine, 0, state.raft.config.id, state.raft);
  }
}
