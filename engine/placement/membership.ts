/**
 * How the leader replaces the directory of a member that has lost it: the old peer is removed by
 * the operator's order; the first empty directory that the member then asks with becomes a learner;
 * once that has the log up to there, it votes. A new member joins in the same way.
 */
import { EMPTY_BYTES } from "../base/bytes.ts";
import type { PeerId, Ticket } from "../base/ids.ts";
import { inForce } from "../raft/configuration.ts";
import type { Progress } from "../raft/progress.ts";
import type { ConfigurationChange } from "../raft/types.ts";
import {
  addressOf,
  admission,
  describePeer,
  generationOf,
  joinChange,
  memberOf,
  MOST_REPLACEMENTS,
  peerOf,
} from "./catalog/peers.ts";
import type { MemberAddress, MemberPeer } from "./catalog/peers.ts";
import { NOT_LEADER } from "./leader.ts";
import type { Purpose } from "./leadership.ts";
import { MAX_MEMBER_BYTES, textBytes } from "./limits.ts";
import { leavesOnlyNewMembers } from "./new-members.ts";
import { leaderPriority } from "./policy/policy.ts";
import type { Turn } from "./turn.ts";

/**
 * Removes the lost peer of `member`. A sentence where there is nothing to remove; else the order is
 * answered when it is done.
 */
export function removeMember(
  turn: Turn,
  member: PeerId,
  running: boolean,
  ticket: Ticket,
): string | undefined {
  const { draft, now } = turn;
  const { config, raft } = draft;
  const peer = peerOfMember(turn, member);
  if (peer === undefined) return `there is no member ${member}`;
  if (peer.role === "removed") return `member ${member} is removed already`;
  if (generationOf(peer.id) === MOST_REPLACEMENTS) {
    return `member ${member} was replaced ${MOST_REPLACEMENTS} times, and cannot be again`;
  }
  const heardMs = raft.peers.find(({ peer: id }) => id === peer.id)?.heardMs;
  // This one leads, or has just heard the other: what is there is not lost.
  const isRunning = heardMs === undefined || now.monotonicMs - heardMs < config.raft.electionMs;
  if (isRunning && !running) {
    return `member ${member} is still reachable: only a lost member can be removed`;
  }
  if (!isRunning || !leavesOnlyNewMembers(turn, peer.id)) proposeRemoval(turn, peer.id, ticket);
  else if (draft.discovery.removal !== undefined) return "another membership change is in progress";
  else draft.discovery = { ...draft.discovery, removal: { peer: peer.id, ticket } };
  return undefined;
}

/** Proposes the removal that has waited, or refuses it. Call at each tick. */
export function continueRemoval(turn: Turn): void {
  const { catalog, discovery, leadership } = turn.draft;
  if (discovery.removal === undefined) return;
  const { peer, ticket } = discovery.removal;
  const isGone = !catalog.peers.some(({ id, role }) => id === peer && role !== "removed");
  if (isGone || leadership === undefined) {
    turn.effects.push({
      type: "admin_done",
      ticket,
      ok: isGone,
      message: isGone ? "" : NOT_LEADER,
    });
  } else if (turn.proposing.length > 0 || !mayChange(turn) || leavesOnlyNewMembers(turn, peer))
    return;
  else proposeRemoval(turn, peer, ticket);
  turn.draft.discovery = { ...discovery, removal: undefined };
}

function proposeRemoval(turn: Turn, peer: PeerId, ticket: Ticket): void {
  const change = { changes: [{ type: "remove", peer }], context: EMPTY_BYTES } as const;
  propose(turn, change, { type: "admin", ticket, removes: memberOf(peer) });
}

/** `member` has no peer, and asks with the directory of this number. */
export function admit(turn: Turn, member: PeerId, directory: number): void {
  const peer = peerOfMember(turn, member);
  if (directory === 0 || peer?.role !== "removed" || !mayChange(turn)) return;
  propose(turn, admission(peer, directory), { type: "membership" });
}

/** Names that a cluster can have had, removed ones included. */
export const MAX_MEMBERS = 256;

/** `member` asks to join under a new name, or under that of a removed member. */
export function admitJoining(
  turn: Turn,
  member: PeerId,
  directory: number,
  address: MemberAddress,
): void {
  const { catalog, config, wire } = turn.draft;
  if (directory === 0 || !mayChange(turn)) return;
  const previous = peerOfMember(turn, member);
  if (previous !== undefined && previous.role !== "removed") return;
  if (previous === undefined && catalog.peers.length >= MAX_MEMBERS) {
    const fields = { name: address.name, limit: MAX_MEMBERS };
    turn.effects.push({
      type: "log",
      level: "warn",
      message: "refused a member: too many names; reuse that of a removed member",
      fields,
    });
    return;
  }
  if (textBytes([address.name, ...address.peerUrls, ...address.clientUrls]) > MAX_MEMBER_BYTES) {
    const message = "refused a member: its name and URLs are too long";
    const fields = { member, limit: MAX_MEMBER_BYTES };
    turn.effects.push({ type: "log", level: "warn", message, fields });
    return;
  }
  // Generation 0 is for founders.
  const id = peerOf(member, generationOf(previous?.id ?? member) + 1);
  const peers = catalog.peers
    .filter((peer) => peer !== previous)
    .map((peer): MemberPeer => {
      // The record is more recent than this member's flags.
      if (peer.address !== undefined) return peer;
      const known = describePeer(peer, config.members);
      return known === undefined ? peer : { ...peer, address: addressOf(known, false) };
    });
  peers.push({ id, directory, role: "learner", address });
  propose(turn, joinChange(id, peers, wire), { type: "membership" });
}

/**
 * Starts a leader transfer to `member`, or to the most up-to-date live voter. Among those that have
 * all commits, the priority decides. Returns why not.
 */
export function transferLeadership(turn: Turn, member: PeerId | undefined): string | undefined {
  const { catalog, config, raft } = turn.draft;
  const { voters } = inForce(raft.history).configuration;
  const rankOf = ({ peer, matched }: Progress): number =>
    matched < raft.commit ? -(2 ** 32) : leaderPriority(catalog.policy, memberOf(peer));
  const [best] = raft.peers
    .filter(
      ({ peer, heardMs }) =>
        voters.includes(peer) && turn.now.monotonicMs - heardMs < config.raft.electionMs,
    )
    .sort((a, b) => rankOf(b) - rankOf(a) || b.matched - a.matched || b.heardMs - a.heardMs);
  const to = member === undefined ? best?.peer : voters.find((peer) => memberOf(peer) === member);
  if (to === undefined)
    return member === undefined ? "no other voter is reachable" : `member ${member} is not a voter`;
  turn.raftInputs.push({ type: "transfer_leader", to });
  return undefined;
}

/** Lets a learner vote that has the entry by which it became one: it knows now who it is. */
export function promoteLearner(turn: Turn): void {
  const { catalog, raft } = turn.draft;
  const known = inForce(raft.history).index;
  const isReady = ({ id, role }: MemberPeer): boolean =>
    role === "learner" && raft.peers.some(({ peer, matched }) => peer === id && matched >= known);
  const learner = catalog.peers.find(isReady);
  if (learner === undefined || !mayChange(turn)) return;
  const changes = [{ type: "add_voter", peer: learner.id }] as const;
  propose(turn, { changes, context: EMPTY_BYTES }, { type: "membership" });
}

const peerOfMember = ({ draft }: Turn, member: PeerId): MemberPeer | undefined =>
  draft.catalog.peers.find(({ id }) => memberOf(id) === member);

/** Whether this member leads, and the last change is applied. */
const mayChange = ({ draft: { leadership, applied, raft } }: Turn): boolean =>
  leadership?.ready === true && applied.index >= inForce(raft.history).index;

function propose(turn: Turn, change: ConfigurationChange, purpose: Purpose): void {
  turn.proposing = [{ purpose }];
  turn.raftInputs.push({ type: "propose_change", change });
}
