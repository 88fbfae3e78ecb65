/**
 * A replica leaves service only for a cause that the simulator has injected. The engine repairs it
 * by itself, and other checkers pass it over, so they would never notice a needless quarantine.
 */
import { PeerId } from "../../engine/base/ids.ts";
import { overlaps, isInitialized, peerById } from "../../engine/region/descriptor.ts";
import type { Region } from "../../engine/protocol/gen/metapb.ts";
import { isDetached } from "../../engine/region/detached.ts";
import type { Replica } from "../../engine/region/replica.ts";
import type { StoreState } from "../../engine/store/state.ts";
import { damagedReplicas, wasDamagedSince, abandonedRegions } from "../cluster/injected-damage.ts";
import { replicasOf } from "../cluster/replicas.ts";
import { PLACEMENT_STEPPED, REPLICA_CHANGED, REPLICA_DETACHED, STORE_STEPPED } from "../kernel/events.ts";
import { on } from "../kernel/run-state.ts";
import type { StoreMachine, World } from "../kernel/world.ts";
import { historiesOf } from "./durability/acknowledged.ts";
import { DURABLE_COPIES, isInEveryQuorum } from "./durability/quorums.ts";
import { verify } from "./published/step.ts";
import { checkLackingTables } from "./staging.ts";
import { passed, violated, skipped } from "./verdict.ts";
import { archiveOf } from "./version-archive.ts";

export function watchReplicasOutOfService(world: World): void {
  const damaged = damagedReplicas(world);
  on(world, REPLICA_CHANGED, (_, machine, before, replica) => {
    if (replica.damaged === undefined) return;
    if (replica.damaged !== before?.damaged || replica.region !== before.region)
      checkDamage(world, machine, replica);
  });
  on(world, STORE_STEPPED, (_, { machine, after }) => {
    for (const one of damaged) {
      if (one.store !== machine.id || one.repairedAt !== Infinity) continue;
      if (!mayBeQuarantined(machine, after, one.region)) one.repairedAt = world.events;
    }
  });
  watchUnsafeRecovery(world);
}

function watchUnsafeRecovery(world: World): void {
  const { groups, ended } = historiesOf(world);
  let isOrdered = false;
  const abandon = (region: Region): void => {
    if (!ended.has(region.id))
      skipped(world, DURABLE_COPIES, "an ordered unsafe recovery replaces the region");
    ended.add(region.id);
    if (!isInitialized(region)) return;
    abandonedRegions(world).push(region);
    // The recovery loses some commits, and applies entries that were never committed.
    archiveOf(world).unknown.push({ start: region.startKey, end: region.endKey });
  };
  on(world, PLACEMENT_STEPPED, (_, { inputs }) => {
    for (const input of inputs) {
      if (input.type !== "admin" || input.order.type !== "remove_failed_stores") continue;
      isOrdered = true;
      const { stores = [] } = input.order;
      // Such a region may have no replica left that could be detached.
      for (const { region, configuration } of groups.values()) {
        if (region === undefined || ended.has(region.id)) continue;
        const hasFailed = (voter: PeerId): boolean => stores.includes(peerById(region, voter)!.storeId);
        if (isInEveryQuorum(configuration, hasFailed)) abandon(region);
      }
    }
  });
  on(world, REPLICA_DETACHED, (_, machine, before, { region }) => {
    if (before?.region === region && isDetached(before)) return;
    const problem = isOrdered ? undefined : "detaches a replica without an operator's order";
    verify({ world, machine }, "disaster recovery", problem, region.id);
    abandon(region);
  });
}

/** Now or after a restart: the manifest records a repair only with the next flush. */
const mayBeQuarantined = (machine: StoreMachine, state: StoreState, range: Region): boolean =>
  state.storage.tree.quarantined.size > 0 ||
  replicasOf(machine).some(({ damaged, region }) => damaged && overlaps(region, range));

export function checkDamage(world: World, machine: StoreMachine, replica: Replica): void {
  const { damaged, region } = replica;
  if (damaged === undefined) return;
  const { file, offset, detail } = damaged;
  // After a restart a store knows the damaged replica, but not the file.
  const isInjected =
    file === ""
      ? wasDamagedSince(world, machine.id, region, Infinity)
      : machine.disk.harmed.has(file);
  if (isInjected) {
    damagedReplicas(world).push({ store: machine.id, region, repairedAt: Infinity });
    return passed(world, "tables");
  }
  if (checkLackingTables(world, machine, replica)) return;
  violated(
    world,
    "tables",
    `${machine.name} takes region ${region.id} out of service for ${file} at ${offset}: ` +
      `${detail}; no fault has damaged that file`,
    { nodes: [machine.name], group: region.id },
  );
}
