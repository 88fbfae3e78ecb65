/** The bounds of a Raft group's exploration, and the events that can happen at a peer. */
import { EMPTY_BYTES } from "../../../../engine/base/bytes.ts";
import { PeerId } from "../../../../engine/base/ids.ts";
import { changed, isVoter } from "../../../../engine/raft/configuration.ts";
import { configuration, isLeader } from "../../../../engine/raft/query.ts";
import type { MemberChange } from "../../../../engine/raft/types.ts";
import { isIdle } from "./hibernation.ts";
import { ELECTION_MS, type Input, type Peer } from "./peer.ts";

export interface RaftBounds {
  /** Peer 1 leads at first, and the learners have the highest ids. */
  readonly voters: number;
  readonly learners?: number;
  /** Whether the group hibernates at first. */
  readonly hibernates?: boolean;
  /** The kinds that the first event may have, those of the second, and so on. */
  readonly events: readonly (readonly EventKind[])[];
  /** What `change` may propose. By default it is every change of one or two peers. */
  readonly changes?: readonly (readonly MemberChange[])[];
  /** How many messages or writes may be delayed, or messages repeated. */
  readonly delays?: number;
  /** How many messages may be lost. By default, any number. */
  readonly losses?: number;
}

export type EventKind =
  | "timeout"
  | "wait"
  | "heartbeat"
  | "campaign"
  | "write"
  | "change"
  | "transfer"
  | "restart"
  | "hibernate"
  | "keepalive"
  /** A keepalive from an earlier start of the leader's store arrives at a follower. */
  | "late_keepalive"
  | "wake";

/** The time that passes before an event. After `timeout`, even a learner may campaign. */
export const ELAPSED_MS: Readonly<Partial<Record<EventKind, number>>> = {
  timeout: 15 * ELECTION_MS,
  wait: ELECTION_MS / 2,
  heartbeat: ELECTION_MS / 2,
};

export const promote = (peer: number): MemberChange => ({ type: "add_voter", peer: PeerId(peer) });
export const demote = (peer: number): MemberChange => ({ type: "add_learner", peer: PeerId(peer) });
export const remove = (peer: number): MemberChange => ({ type: "remove", peer: PeerId(peer) });

export const idsOf = ({ voters, learners = 0 }: RaftBounds): readonly PeerId[] =>
  Array.from({ length: voters + learners }, (_, at) => PeerId(at + 1));

function allChanges(bounds: RaftBounds): readonly (readonly MemberChange[])[] {
  const single = idsOf(bounds).flatMap((id) => [promote(id), demote(id), remove(id)]);
  return single.flatMap((a) => [[a], ...single.filter((b) => a.peer < b.peer).map((b) => [a, b])]);
}

/** The inputs by which an event of this kind can happen at the peer. */
export function inputsOf(
  kind: Exclude<EventKind, "wait">,
  { raft, store }: Peer,
  bounds: RaftBounds,
): readonly Input[] {
  if (kind === "timeout") return [{ type: "tick" }];
  if (kind === "restart") return [{ type: kind }];
  if (kind === "wake") return store.hibernates ? [{ type: kind }] : [];
  if (kind === "campaign") return isLeader(raft) ? [] : [{ type: kind }];
  if (kind === "late_keepalive") {
    if (isLeader(raft) || raft.leader === 0) return [];
    return [{ type: "hibernate_request", from: raft.leader, start: 0, sentAt: 0, idle: undefined }];
  }
  if (!isLeader(raft)) return [];
  if (kind === "heartbeat") return [{ type: "tick" }];
  if (kind === "keepalive") return [{ type: kind }];
  if (kind === "hibernate") return isIdle(raft) ? [{ type: kind }] : [];
  if (kind === "write") return [{ type: "propose", commands: [Uint8Array.of(raft.config.id)] }];
  const current = configuration(raft);
  if (kind === "transfer") {
    const targets = raft.peers.filter(({ peer }) => isVoter(current, peer));
    return targets.map(({ peer }) => ({ type: "transfer_leader", to: peer }));
  }
  return (bounds.changes ?? allChanges(bounds))
    .map((changes) => ({ changes, context: EMPTY_BYTES }))
    .filter((change) => changed(current, change) !== undefined)
    .map((change) => ({ type: "propose_change", change }));
}
