/** Routes the messages of other members. */
import { unreachable } from "../base/assert.ts";
import type { PeerId } from "../base/ids.ts";
import { findPeer, generationOf, peerOf } from "./catalog/peers.ts";
import { checkRemoved, findMember, learnAddresses } from "./discovery.ts";
import { greet, onHello } from "./joining.ts";
import { onClock } from "./member-clocks.ts";
import { admit, admitJoining } from "./membership.ts";
import { recordAddress } from "./moved-members.ts";
import { onChunk, onSnapshot } from "./snapshot/receive.ts";
import { onAck } from "./snapshot/send.ts";
import type { Turn } from "./turn.ts";
import type { PlacementMessage } from "./types.ts";

/** Whether the member takes part in Raft. */
export const isJoined = ({ draft: { opened, joining, discovery } }: Turn): boolean =>
  opened && joining === undefined && !discovery.removed;

export function onReceived(turn: Turn, member: PeerId, message: PlacementMessage): void {
  const { draft } = turn;
  if (!draft.opened) return;
  if (message.type === "hello") return receiveHello(turn, member, message);
  if (!isJoined(turn) || findMember(draft, member) === undefined) return;
  if (message.type === "clock") return onClock(turn, member, message.wallMs);
  // The message may be for an earlier peer of this member.
  if (message.to !== generationOf(draft.raft.config.id)) return;
  const from = peerOf(member, message.from);
  switch (message.type) {
    case "raft":
      if (message.message.type === "vote_request") notifyIfRemoved(turn, member);
      turn.raftInputs.push({ type: "received", from, message: message.message });
      return;
    case "snapshot":
      return onSnapshot(turn, from, message);
    case "catalog_chunk":
      return onChunk(turn, from, message);
    case "catalog_ack":
      return onAck(turn, from, message);
    default:
      unreachable(message);
  }
}

function receiveHello(
  turn: Turn,
  member: PeerId,
  hello: Extract<PlacementMessage, { readonly type: "hello" }>,
): void {
  const { address, directory, peers } = hello;
  learnAddresses(turn, peers);
  if (address !== undefined && peers.length > 0) recordAddress(turn, member, directory, address);
  else if (address !== undefined) {
    // A joining member has no part in founding a cluster.
    if (!isJoined(turn)) return;
    admitJoining(turn, member, directory, address);
  }
  if (findMember(turn.draft, member) === undefined) return;
  if (isJoined(turn) && peers.length === 0 && address === undefined) admit(turn, member, directory);
  checkRemoved(turn, peers);
  onHello(turn, member, hello);
}

/** A removed member receives no more entries, so it campaigns until it is told. */
function notifyIfRemoved(turn: Turn, member: PeerId): void {
  if (findPeer(turn.draft.catalog.peers, member)?.role === "removed") greet(turn, member);
}
