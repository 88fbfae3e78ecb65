/**
 * Changes of a region's members: proposing what the placement driver orders, and applying it.
 */
import type { PeerId, StoreId } from "../base/ids.ts";
import type { Decoded } from "../base/wire.ts";
import { type Peer, PeerRole, Region, RegionEpoch } from "../protocol/gen/metapb.ts";
import { decodeConfigurationEntry } from "../raft/codec.ts";
import { isLeader } from "../raft/query.ts";
import type { Configuration, ConfigurationChange, Entry, MemberChange } from "../raft/types.ts";
import { encodeMemberContext, readContextPeers } from "./command.ts";
import { canLeave, destroy } from "./destroy.ts";
import { epochOf, isInitialized, peerById, peerIdOf, peersUnder } from "./descriptor.ts";
import { settle } from "./propose.ts";
import { logCommit } from "./records.ts";
import { type Replica, regionId, withReplica } from "./replica.ts";
import type { Turn } from "./turn.ts";

/**
 * A change as the placement driver orders it: the peer with its store, and the role it shall have.
 */
export interface MemberOrder {
  readonly change: MemberChange["type"];
  readonly peer: Peer;
}

/**
 * Whether the region's descriptor can say what `orders` make of it on their way. Several changes at
 * once lead through a joint configuration, which it shows by the roles of its peers: a voter that
 * is to go must become a learner first, and some voter must change. TiKV refuses the same.
 */
export function canOrder(region: Region, orders: readonly MemberOrder[]): boolean {
  if (orders.length < 2) return true;
  const isVoter = ({ peer }: MemberOrder): boolean =>
    peerById(region, peerIdOf(peer))?.role === PeerRole.Voter;
  if (orders.some((order) => order.change === "remove" && isVoter(order))) return false;
  return orders.some((order) => order.change === "add_voter" || isVoter(order));
}

/** The proposal that carries out `orders` on the region as it is now. */
export function configurationChange(
  turn: Turn,
  replica: Replica,
  orders: readonly MemberOrder[],
): ConfigurationChange {
  return {
    changes: orders.map(({ change, peer }) => ({ type: change, peer: peerIdOf(peer) })),
    context: encodeMemberContext(
      { confVer: epochOf(replica.region).confVer, peers: orders.map(({ peer }) => peer) },
      turn.wire,
    ),
  };
}

export interface MembersEntry {
  readonly change: ConfigurationChange;
  readonly configuration: Configuration;
  /** The peers that the change concerns, with their stores. */
  readonly named: readonly Peer[];
}

export function readMembers(turn: Turn, { data }: Entry): Decoded<MembersEntry> {
  const decoded = decodeConfigurationEntry(data, turn.wire);
  if (decoded === undefined) return { ok: false, reason: "not a configuration" };
  const named = readContextPeers(decoded.change.context, turn.wire);
  return named.ok ? { ok: true, value: { ...decoded, named: named.value } } : named;
}

/**
 * Applies a configuration entry: the region's peers and its `conf_ver` follow the new
 * configuration.
 */
export function applyMembers(
  turn: Turn,
  replica: Replica,
  entry: Entry,
  { change, configuration, named }: MembersEntry,
): Replica | undefined {
  const known = [...replica.region.peers];
  for (const peer of named) {
    if (!known.some((other) => other.id === peer.id)) known.push(peer);
  }
  const epoch = epochOf(replica.region);
  const region = Region.make({
    ...replica.region,
    peers: peersUnder(configuration, known),
    regionEpoch: RegionEpoch.make({
      ...epoch,
      confVer: epoch.confVer + changedMembers(replica.region, change.changes),
    }),
  });
  turn.events.push({ type: "epoch_changed", region: regionId(replica), cause: "members" });
  const pending = settle(turn, replica.pending, entry, undefined);
  const changed = withReplica(replica, { region, configuration, pending });
  if (isLeader(replica.raft)) {
    // The leader no longer replicates to them, so they would not learn that the entry is committed.
    for (const { id, storeId } of replica.region.peers) {
      if (id !== replica.peer.id && peerById(region, id as PeerId) === undefined)
        tellRemoved(turn, changed, storeId as StoreId, id as PeerId);
    }
  }
  const self = peerById(region, replica.peer.id as PeerId);
  if (self !== undefined) return withReplica(changed, { peer: self });
  // The removed replica stays on the store until `canLeave` allows its destruction; see
  // `isStranger`.
  if (!canLeave(turn, changed)) return changed;
  // The commit index must be durable before the tombstone, because other replicas of this store may
  // depend on the applied entries.
  logCommit(turn, changed);
  destroy(turn, changed, epochOf(region));
  return undefined;
}

/** Tells `peer` that the descriptor which `replica` has applied lacks it. */
export function tellRemoved(
  turn: Pick<Turn, "effects">,
  replica: Replica,
  store: StoreId,
  peer: PeerId,
): void {
  const { confVer, version } = epochOf(replica.region);
  const [region, from] = [regionId(replica), peerIdOf(replica.peer)];
  const message = { type: "peer_removed", region, from, to: peer, confVer, version } as const;
  turn.effects.push({ type: "send", to: store, message });
}

/** Whether the replica has applied its own removal. */
export const isStranger = ({ region, peer }: Replica): boolean =>
  isInitialized(region) && peerById(region, peer.id as PeerId) === undefined;

/**
 * How much `conf_ver` grows: by the number of members whose role changes (TiKV counts the same).
 */
function changedMembers(region: Region, changes: readonly MemberChange[]): number {
  if (changes.length > 0) return changes.length;
  return region.peers.filter(
    ({ role }) => role === PeerRole.IncomingVoter || role === PeerRole.DemotingVoter,
  ).length;
}
