/**
 * The key ranges whose copies the simulator has harmed, by damage to a store's files or by an
 * operator's unsafe recovery. A quarantine or a detached replica excuses a check only there.
 */
import { Key } from "../../engine/base/bytes.ts";
import { overlaps, containsKey } from "../../engine/region/descriptor.ts";
import type { Region } from "../../engine/protocol/gen/metapb.ts";
import { type PerRun, perRun } from "../kernel/run-state.ts";
import type { World } from "../kernel/world.ts";

/** Mutable: a replica that was quarantined for a file that a fault has harmed. */
export interface DamagedReplica {
  readonly store: number;
  readonly region: Region;
  /** The replica has applied all its entries, and must keep as much as a replica in service. */
  readonly isComplete?: boolean;
  /**
   * The replica is complete and its file is intact, so the damage will pass. It is no lost copy,
   * and does not hold back other faults.
   */
  readonly isPassing?: boolean;
  /** The number of the event in which its repair became durable. */
  repairedAt: number;
}

export const damagedReplicas: PerRun<DamagedReplica[]> = perRun(() => []);

/** The store's regions that injected damage may have left incomplete at `event` or later. */
export const damagedSince = (world: World, store: number, event: number): Region[] =>
  damagedReplicas(world)
    .filter((one) => one.store === store && one.isComplete !== true && one.repairedAt >= event)
    .map(({ region }) => region);

/** Whether injected damage may have left a part of `region` incomplete at `event` or later. */
export const wasDamagedSince = (
  world: World,
  store: number,
  region: Region,
  event: number,
): boolean => damagedSince(world, store, event).some((one) => overlaps(one, region));

/** The regions that an ordered unsafe recovery replaces. Their last commits may be lost. */
export const abandonedRegions: PerRun<Region[]> = perRun(() => []);

export const isAbandoned = (world: World, key: Key): boolean =>
  abandonedRegions(world).some((region) => containsKey(region, key));
