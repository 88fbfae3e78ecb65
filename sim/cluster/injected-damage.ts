/**
 * The key ranges whose copies the simulator has harmed, by damage to a store's files or by an
 * operator's unsafe recovery. A quarantine or a detached replica excuses a check only there.
 */
import { overlaps } from "../../engine/region/descriptor.ts";
import type { Region } from "../../engine/protocol/gen/metapb.ts";
import { type PerRun, perRun } from "../kernel/run-state.ts";
import type { World } from "../kernel/world.ts";

/** Mutable: a replica that was quarantined for a file that a fault has harmed. */
export interface DamagedReplica {
  readonly store: number;
  readonly region: Region;
  /** The number of the event in which its repair became durable. */
  repairedAt: number;
}

export const damagedReplicas: PerRun<DamagedReplica[]> = perRun(() => []);

/** Whether injected damage has kept a part of `region` out of service at `event` or later. */
export const wasDamagedSince = (world: World, store: number, region: Region, event: number): boolean =>
  damagedReplicas(world).some(
    (one) => one.store === store && one.repairedAt >= event && overlaps(one.region, region),
  );

/** The ids of the stores that the operator has declared lost for an unsafe recovery. */
export const failedStores: PerRun<Set<number>> = perRun(() => new Set());

/** The replicas that such a recovery has detached. */
export const detachedRegions: PerRun<Region[]> = perRun(() => []);

/** Whether an ordered recovery may replace the region. */
export const isGivenUp = (world: World, region: Region): boolean =>
  region.peers.some(({ storeId }) => failedStores(world).has(storeId)) ||
  detachedRegions(world).some(({ id }) => id === region.id);
