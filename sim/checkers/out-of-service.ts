/**
 * A replica leaves service only for a cause that the simulator has injected. The engine repairs it
 * by itself, and other checkers pass it over, so they would never notice a needless quarantine.
 */
import * as idMap from "../../engine/base/id-map.ts";
import { PeerId } from "../../engine/base/ids.ts";
import { overlaps, isInitialized, peerById } from "../../engine/region/descriptor.ts";
import type { Region } from "../../engine/protocol/gen/metapb.ts";
import { isDetached } from "../../engine/region/detached.ts";
import { type Replica, storeOf } from "../../engine/region/replica.ts";
import { durableSequence, sequenceOfNow } from "../../engine/storage/log/state.ts";
import type { StoreState } from "../../engine/store/state.ts";
import {
  damagedReplicas,
  wasDamagedSince,
  abandonedRegions,
  type DamagedReplica,
} from "../cluster/injected-damage.ts";
import {
  PLACEMENT_STEPPED,
  REPLICA_CHANGED,
  REPLICA_DETACHED,
  STORE_STEPPED,
} from "../kernel/events.ts";
import { on } from "../kernel/run-state.ts";
import type { StoreMachine, World } from "../kernel/world.ts";
import { historiesOf } from "./durability/acknowledged.ts";
import { DURABLE_COPIES, isInEveryQuorum } from "./durability/quorums.ts";
import { verify } from "./published-step.ts";
import { checkLackingTables } from "./staging.ts";
import { passed, violated, skipped } from "./verdict.ts";
import { archiveOf } from "./version-archive.ts";
import { faultLog } from "../cluster/fault-log.ts";

export function watchReplicasOutOfService(world: World): void {
  const damaged = damagedReplicas(world);
  const repairBatches = new Map<DamagedReplica, number>();
  on(world, REPLICA_CHANGED, (_, machine, before, replica) => {
    if (replica.damaged === undefined) return;
    if (replica.damaged !== before?.damaged || replica.region !== before.region)
      checkDamage(world, machine, replica);
  });
  on(world, STORE_STEPPED, (_, { machine, after }) => {
    const { log } = after.storage;
    for (const one of damaged) {
      if (one.store !== machine.id || one.repairedAt !== Infinity) continue;
      // The records of the repair, or of the replica's removal, must be synced too.
      if (mayBeQuarantined(after, one)) repairBatches.delete(one);
      else if (
        repairBatches.getOrInsertComputed(one, () => sequenceOfNow(log)) <= durableSequence(log)
      )
        one.repairedAt = world.events;
    }
  });
  watchUnsafeRecovery(world);
}

/** Recovery must wait at least so many election timeouts for a region that has a quorum. */
const GRACE_ELECTIONS = 10;

/** Whether the failed stores stop the replica's region, or a region that it waits for. */
function needsFailedStores(world: World, replica: Replica, failed: ReadonlySet<number>): boolean {
  const { raft, region, merge } = replica;
  const hasFailed = (voter: PeerId): boolean => {
    const store = storeOf(replica, voter);
    return store === undefined || failed.has(store);
  };
  return (
    raft.history.some(({ configuration }) => isInEveryQuorum(configuration, hasFailed)) ||
    abandonedRegions(world).some((one) => overlaps(one, region) || one.id === merge?.other.id)
  );
}

/**
 * Whether another fault can have kept a region with a quorum from serving while the recovery waited
 * for it. `survivors.ts` then still demands its data.
 */
const wasDisturbed = (world: World, region: Region, orderedUs: number): boolean =>
  world.timeUs >= orderedUs + GRACE_ELECTIONS * world.knobs.electionMs * 1000 &&
  // An operator's order is logged with a millisecond.
  (faultLog(world).some(({ fromUs, toUs }) => toUs - Math.max(fromUs, orderedUs) > 1000) ||
    damagedReplicas(world).some(
      (one) => one.repairedAt === Infinity && overlaps(one.region, region),
    ));

function watchUnsafeRecovery(world: World): void {
  const { groups, ended } = historiesOf(world);
  let orderedUs = Infinity;
  const failed = new Set<number>();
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
      orderedUs = Math.min(orderedUs, world.timeUs);
      const { stores = [] } = input.order;
      for (const store of stores) failed.add(store);
      // Such a region may have no replica left that could be detached.
      for (const { region, configuration } of groups.values()) {
        if (region === undefined || ended.has(region.id)) continue;
        const hasFailed = (voter: PeerId): boolean =>
          stores.includes(peerById(region, voter)!.storeId);
        if (isInEveryQuorum(configuration, hasFailed)) abandon(region);
      }
    }
  });
  on(world, REPLICA_DETACHED, (_, machine, before, replica) => {
    const { region } = replica;
    if (before?.region === region && isDetached(before)) return;
    const hasCause =
      ended.has(region.id) ||
      needsFailedStores(world, before ?? replica, failed) ||
      wasDisturbed(world, region, orderedUs);
    const problem =
      orderedUs < Infinity && hasCause
        ? undefined
        : "detaches a replica without an order or without a fault";
    verify({ world, machine }, "disaster recovery", problem, region.id);
    abandon(region);
  });
}

/** Now or after a restart: the manifest records a repair only with the next flush. */
const mayBeQuarantined = ({ storage, replicas }: StoreState, { region }: DamagedReplica): boolean =>
  [...storage.tree.quarantined].some((id) =>
    overlaps(idMap.get(replicas.byId, id)?.region ?? region, region),
  ) ||
  idMap
    .values(replicas.byId)
    .some((replica) => overlaps(replica.region, region) && replica.damaged !== undefined);

/**
 * Whether the faults explain why a replica gives up its data. An unreadable table alone does not.
 * The replica must inherit a loss, or a corrupt ingested table may hide the outcome of a swap.
 */
const mayBeIncomplete = (
  world: World,
  { id, disk }: StoreMachine,
  region: Region,
  file: string,
): boolean =>
  wasDamagedSince(world, id, region, Infinity) ||
  (disk.corrupted.has(file) &&
    [...historiesOf(world).groups.values()].some(({ dependencies }) =>
      dependencies.some((one) => "tables" in one),
    ));

export function checkDamage(world: World, machine: StoreMachine, replica: Replica): void {
  const { damaged, region } = replica;
  if (damaged === undefined) return;
  checkLackingTables(world, machine, replica);
  const { file, offset, detail } = damaged;
  const { corrupted, misread } = machine.disk;
  // After a restart a store knows the damaged replica, but not the file.
  const isInjected =
    file === ""
      ? wasDamagedSince(world, machine.id, region, Infinity)
      : corrupted.has(file) || misread.has(file);
  if (isInjected) {
    const isComplete =
      damaged.cause !== undefined || !mayBeIncomplete(world, machine, region, file);
    const isPassing = isComplete && !corrupted.has(file);
    const store = machine.id;
    damagedReplicas(world).push({ store, region, isComplete, isPassing, repairedAt: Infinity });
    return passed(world, "tables");
  }
  violated(
    world,
    "tables",
    `${machine.name} takes region ${region.id} out of service for ${file} at ${offset}: ` +
      `${detail}; no fault has damaged that file`,
    { nodes: [machine.name], group: region.id },
  );
}
