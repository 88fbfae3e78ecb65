/**
 * Which replicas of a region are asked to read: its leader, or others that spare it the work. What
 * others cannot answer the leader is asked for.
 */
import type { Peer } from "../../../engine/protocol/gen/metapb.ts";
import { PeerRole } from "../../../engine/protocol/gen/metapb.ts";
import type { Random } from "../ports.ts";

/** Options of a snapshot. */
export interface ReplicaOptions {
  /**
   * Which replica answers. A follower first gets a read index from its leader. Default: `leader`,
   * or `any` with `staleRead`.
   */
  readonly replicaRead?: "leader" | "follower" | "any" | undefined;
  /**
   * Lets a replica answer without asking its leader, if it knows that nothing at or below the
   * snapshot's timestamp can change any more. By default that needs a timestamp about 20 s old.
   */
  readonly staleRead?: boolean | undefined;
  /**
   * Reads from the nearest replica: one whose store has all these labels, such as `{ zone: "a" }`.
   * The leader answers if none matches. Changes the default of `replicaRead` to `any`.
   */
  readonly matchLabels?: Readonly<Record<string, string>> | undefined;
}

/** The same, decided. */
export interface ReadFrom {
  readonly replica: "leader" | "follower" | "any";
  readonly stale: boolean;
  readonly labels: ReplicaOptions["matchLabels"];
}

/** Undefined where the leader reads as it always does. */
export function readFromOf({
  replicaRead,
  staleRead,
  matchLabels,
}: ReplicaOptions): ReadFrom | undefined {
  const stale = staleRead === true;
  const hasLabels = replicaRead !== "leader" && Object.keys(matchLabels ?? {}).length > 0;
  const labels = hasLabels ? { ...matchLabels } : undefined;
  const replica = replicaRead ?? (stale || hasLabels ? "any" : "leader");
  return replica === "leader" && !stale ? undefined : { replica, stale, labels };
}

/** Chooses among the `healthy` peers. */
export function readerOf(
  healthy: readonly Peer[],
  leader: Peer,
  { replica }: ReadFrom,
  random: Random,
): Peer {
  if (replica === "leader") return leader;
  const readers = membersOf(healthy).filter(({ id }) => replica === "any" || id !== leader.id);
  return readers[Math.floor(random.next() * readers.length)] ?? leader;
}

/**
 * Chooses among the peers whose labels match, learners included; undefined for an ordinary leader
 * read. A matching leader is preferred, as it needs no ReadIndex round trip.
 */
export function nearestReader(
  matching: readonly Peer[],
  leader: Peer,
  { replica }: ReadFrom,
  random: Random,
): Peer | undefined {
  const followers = matching.filter(({ id }) => id !== leader.id);
  if (replica === "any" && followers.length < matching.length) return undefined;
  return followers[Math.floor(random.next() * followers.length)];
}

/** A learner may have next to nothing yet; a witness never has anything. */
const membersOf = (peers: readonly Peer[]): readonly Peer[] =>
  peers.filter(({ role, isWitness }) => role !== PeerRole.Learner && !isWitness);
