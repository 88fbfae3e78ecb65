/**
 * How a member finds members that its own catalog does not list yet: a joining member is told by
 * its driver, and one that missed a join is told by the others' hello messages. These records give
 * only addresses. Who votes is decided by the Raft log alone.
 */
import type { PeerId } from "../base/ids.ts";
import { addressOf, describePeer, findPeer, memberOf } from "./catalog/peers.ts";
import type { MemberPeer } from "./catalog/peers.ts";
import type { PlacementState } from "./state.ts";
import type { Turn } from "./turn.ts";
import type { Member } from "./types.ts";

/** Whether the driver should ask the cluster to join for its members. */
export const needsDiscovery = ({ config, joining, catalog }: PlacementState): boolean =>
  config.joins === true && (joining !== undefined || catalog.peers.length === 0);

/** Also finds removed members. */
export function findMember(
  { catalog, config, discovery }: PlacementState,
  member: PeerId,
): Member | undefined {
  const recorded = findPeer(catalog.peers, member);
  const learned = findPeer(discovery.peers, member);
  const isCurrent = recorded?.address !== undefined && recorded.id >= (learned?.id ?? 0);
  const peer = isCurrent ? recorded : learned;
  return peer === undefined
    ? config.members.find(({ id }) => id === member)
    : describePeer(peer, config.members);
}

/** The ids of all other members that this one has an address of. */
export function otherMembers({ catalog, config, discovery }: PlacementState): readonly PeerId[] {
  const ids = [...config.members, ...catalog.peers, ...discovery.peers].map(({ id }) =>
    memberOf(id),
  );
  return [...new Set(ids)].filter((id) => id !== config.id);
}

export function onDiscovered(turn: Turn, members: readonly Member[]): void {
  if (!needsDiscovery(turn.draft)) return;
  remember(
    turn,
    members.map((member) => ({
      id: member.id,
      directory: 0,
      role: "voter",
      address: addressOf(member, false),
    })),
  );
}

/** Takes the addresses from a hello message, if its sender is of this member's cluster. */
export function learnAddresses(turn: Turn, peers: readonly MemberPeer[]): void {
  const { catalog, config, directory, joining } = turn.draft;
  // A sole founder admits the second member itself. If it knows none, it has lost its directory.
  if (joining === undefined && catalog.peers.length === 1) return;
  if (joining !== undefined || findPeer(peers, config.id)?.directory === directory)
    remember(turn, peers);
}

/** A removal that any member has applied is committed, so it is final for this directory. */
export function checkRemoved(turn: Turn, peers: readonly MemberPeer[]): void {
  const { draft } = turn;
  const { config, discovery, raft } = draft;
  if (draft.joining !== undefined || discovery.removed || raft.role === "leader") return;
  const own = findPeer(peers, config.id);
  if (own === undefined) return;
  if (own.id < raft.config.id || (own.id === raft.config.id && own.role !== "removed")) return;
  draft.discovery = { ...discovery, removed: true };
  turn.effects.push({
    type: "log",
    level: "error",
    message: "this member takes no part in the cluster",
    fields: { reason: "this member was removed", remedy: "stop it, or give it an empty directory" },
  });
}

function remember({ draft }: Turn, news: readonly MemberPeer[]): void {
  const known = draft.discovery.peers;
  const newer = news.filter(
    ({ id, address }) => address !== undefined && id > (findPeer(known, memberOf(id))?.id ?? 0),
  );
  if (newer.length === 0) return;
  const kept = known.filter(({ id }) => findPeer(newer, memberOf(id)) === undefined);
  draft.discovery = { ...draft.discovery, peers: [...kept, ...newer] };
}
