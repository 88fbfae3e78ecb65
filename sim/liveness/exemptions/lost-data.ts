/**
 * Proves that no voter has complete data: each is lost, uninitialized, damaged by a fault or too
 * far behind.
 */
import type { PeerId } from "../../../engine/base/ids.ts";
import { members } from "../../../engine/raft/configuration.ts";
import { isInitialized } from "../../../engine/region/descriptor.ts";
import type { Replica } from "../../../engine/region/replica.ts";
import type { Group } from "../../checkers/group.ts";
import type { StoreMachine, World } from "../../kernel/world.ts";
import { type Gone, goneFrom, describeGone } from "./gone.ts";
import { committedConfiguration } from "./lost-quorum.ts";
import { ancestorOn } from "./never-created.ts";
import { type Placed, placedReplicas } from "../../cluster/replicas.ts";
import { latentDamageIn } from "../../../engine/store/disk/latent-damage.ts";

/** The proof in words; undefined where there is none. */
export function lostData(world: World, group: Group): string | undefined {
  const committed = committedConfiguration(group);
  if (committed === undefined) return undefined;
  const regions = placedReplicas(world);
  const gone = goneFrom(world, group);
  const canServe = (peer: PeerId): boolean => {
    const replica = placeOf(regions, group, peer)?.replica;
    if (gone.has(peer) || replica?.peer.id !== peer || !isInitialized(replica.region)) return false;
    return replica.damaged === undefined
      ? !isStranded(group, gone, replica)
      : replica.damaged.isVoluntary === true;
  };
  // Latent damage alone must not stop a region, even if all its replicas have some.
  if (members(committed).every(canServe)) return undefined;
  const damaged: string[] = [];
  const behind: string[] = [];
  for (const peer of members(committed)) {
    if (gone.has(peer)) continue;
    const here = placeOf(regions, group, peer);
    // A peer with entries that vanished for an unknown reason may have had the data.
    if (here === undefined && (group.members.get(peer)?.logIndex ?? 0) > 0) return undefined;
    if (here?.replica.incoming?.complete === true) return undefined;
    if (here === undefined || !isInitialized(here.replica.region)) continue;
    const file = lostFile(here.machine, here.replica);
    if (file !== undefined) damaged.push(`${file} of peer ${peer} on ${here.machine.name}`);
    else if (isStranded(group, gone, here.replica)) behind.push(`peer ${peer}`);
    else return undefined;
  }
  const dead = describeGone(gone, members(committed));
  // Empty and stranded replicas prove nothing without a fault in this group. Up to that fault,
  // `durable copies` has required a copy in every quorum.
  if (damaged.length === 0 && dead === "") return undefined;
  const why = [
    ...(damaged.length === 0 ? [] : [`damaged are ${damaged.join(", ")}`]),
    ...(behind.length === 0 ? [] : [`too far behind is ${behind.join(", ")}`]),
    ...(dead === "" ? [] : [`gone are ${dead}`]),
  ];
  return `no replica has the complete data of region ${group.region}: ${why.join("; ")}`;
}

/** The peer's replica, or its parent region's on the same store if the split is not applied yet. */
function placeOf(
  regions: ReadonlyMap<number, readonly Placed[]>,
  group: Group,
  peer: number,
): Placed | undefined {
  const placed = regions.get(group.region) ?? [];
  const own = placed.find(({ replica }) => replica.peer.id === peer);
  if (own !== undefined) return own;
  const peers = placed.flatMap(({ replica }) => replica.region.peers);
  const store = peers.find(({ id }) => id === peer)?.storeId;
  return store === undefined ? undefined : ancestorOn(regions, group, store);
}

/** True if the replica needs entries that were compacted from all remaining logs. */
function isStranded(group: Group, gone: Gone, { damaged, raft: { log } }: Replica): boolean {
  const ahead = [...group.members.values()].flatMap(({ peer, raft }) =>
    raft === undefined || gone.has(peer) || raft.log.last <= log.last ? [] : raft,
  );
  const missed = ahead.length > 0 && ahead.every((raft) => raft.log.base > log.last);
  return damaged === undefined && missed;
}

/** The files for which the replica is out of service, where the run has damaged them. */
function lostFile({ disk, state }: StoreMachine, { damaged, region }: Replica): string | undefined {
  // A leader keeps serving when it finds that it cannot repair a follower.
  const latent = state && latentDamageIn(state.storage, region);
  if (latent !== undefined && disk.damaged().includes(latent.file)) return latent.file;
  if (damaged === undefined) return undefined;
  const { corrupted } = disk;
  if (corrupted.has(damaged.file)) return damaged.file;
  // After a restart a store knows of the damage but not its location. `out-of-service.ts` has
  // tied the quarantine to a corrupted file in this range.
  return damaged.file === "" && corrupted.size > 0 ? [...corrupted].join(" or ") : undefined;
}
