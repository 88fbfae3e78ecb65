/**
 * Keeps the members' recorded URLs current. A member whose own URLs differ from its record sends
 * them with each `hello`, until it has applied the leader's correction.
 */
import type { PeerId } from "../base/ids.ts";
import { addressOf, findPeer, type MemberAddress } from "./catalog/peers.ts";
import { MAX_MEMBER_BYTES, textBytes } from "./limits.ts";
import type { PlacementState } from "./state.ts";
import type { Turn } from "./turn.ts";

/** This member's address, if the catalog records another and can be corrected. */
export function unrecordedAddress({ catalog, config }: PlacementState): MemberAddress | undefined {
  const recorded = findPeer(catalog.peers, config.id)?.address;
  if (recorded === undefined) return undefined;
  const self = config.members.find(({ id }) => id === config.id)!;
  const own = addressOf(self, recorded.joined);
  return canReplace(recorded, own) ? own : undefined;
}

/** On the leader, proposes the `address` that `member` has sent from its `directory`. */
export function recordAddress(
  turn: Turn,
  member: PeerId,
  directory: number,
  address: MemberAddress,
): void {
  const { catalog, leadership } = turn.draft;
  if (leadership?.ready !== true) return;
  const peer = findPeer(catalog.peers, member);
  if (peer?.address === undefined || peer.role === "removed" || peer.directory !== directory)
    return;
  if (!canReplace(peer.address, address)) return;
  const pending = [...leadership.waiters, ...turn.proposals];
  if (pending.some(({ purpose }) => purpose.type === "membership")) return;
  const command = { type: "move_member", peer: peer.id, address } as const;
  turn.proposals.push({ command, purpose: { type: "membership" } });
}

const canReplace = (old: MemberAddress, { name, peerUrls, clientUrls }: MemberAddress): boolean =>
  (old.peerUrls.join() !== peerUrls.join() || old.clientUrls.join() !== clientUrls.join()) &&
  textBytes([name, ...peerUrls, ...clientUrls]) <= MAX_MEMBER_BYTES;
