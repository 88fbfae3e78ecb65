/** Which members a region has or is about to have, by what all its replicas know together. */
import { PeerId } from "../../engine/base/ids.ts";
import { confVerOf } from "../../engine/placement/catalog/registry.ts";
import type { Arrangement } from "../../engine/placement/schedule/operators/operator.ts";
import type { Configuration } from "../../engine/raft/types.ts";
import { isInitialized } from "../../engine/region/descriptor.ts";
import { type Replica, storeOf } from "../../engine/region/replica.ts";
import type { Placed } from "../cluster/replicas.ts";

/**
 * The configurations that may be in force. A restart forgets what was applied, but not what is in
 * the log.
 */
export function configurationsOf(placed: readonly Placed[]): readonly Configuration[] {
  const latest = latestOf(placed);
  const applied = Math.min(...latest.map((replica) => replica.applied));
  const logged = placed.flatMap(({ replica }) => replica.raft.history);
  const pending = logged.filter(({ index }) => index > applied);
  return [...latest, ...pending].map(({ configuration }) => configuration);
}

/**
 * The replicas that have applied the latest change of members. One without data may have heard of a
 * later epoch, but knows no members.
 */
export function latestOf(placed: readonly Placed[]): readonly Replica[] {
  const replicas = placed
    .map(({ replica }) => replica)
    .filter(({ region }) => isInitialized(region));
  const latest = Math.max(...replicas.map(({ region }) => confVerOf(region)));
  return replicas.filter(({ region }) => confVerOf(region) === latest);
}

/** The same configurations by store id. A joint one gives two, and an unknown store is -1. */
export function arrangementsOf(placed: readonly Placed[]): readonly Arrangement[] {
  const storesOf = (peers: readonly PeerId[]): number[] =>
    peers.map((peer) => placed.flatMap(({ replica }) => storeOf(replica, peer) ?? [])[0] ?? -1);
  return configurationsOf(placed).flatMap(({ voters, outgoing, learners, learnersNext }) => [
    // A learner that no descriptor lists yet cannot be promoted before its store has answered.
    {
      voters: storesOf(voters),
      learners: storesOf([...learners, ...learnersNext]).filter((id) => id > 0),
    },
    ...(outgoing.length > 0 ? [{ voters: storesOf(outgoing), learners: [] }] : []),
  ]);
}
