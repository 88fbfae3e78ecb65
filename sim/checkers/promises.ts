/**
 * Promises that left a node survive its crash: a granted vote, and an acknowledged entry. They are
 * noted when the message is sent, whoever may receive it, and demanded when the node is back.
 */
import type { LogIndex, PeerId } from "../../engine/base/ids.ts";
import { termAt } from "../../engine/raft/log.ts";
import type { RaftState } from "../../engine/raft/state.ts";
import type { AppendResponse, VoteResponse } from "../../engine/raft/types.ts";
import { judge, type Member, type PeerChange } from "./group.ts";
import { passed } from "./verdict.ts";

export function notePromise(
  sender: Pick<PeerChange, "world" | "group" | "member">,
  to: PeerId,
  message: VoteResponse | AppendResponse,
): void {
  const { member } = sender;
  if (message.type === "vote_response") {
    if (!message.granted || message.pre) return;
    const other = member.votes.get(message.term) ?? to;
    const problem = `votes for peer ${to} in term ${message.term}, in which it voted for peer ${other}`;
    judge(sender, "kept promises", other === to ? undefined : problem);
    member.votes.set(message.term, to);
    member.term = Math.max(member.term, message.term);
    return;
  }
  if (message.rejected) return;
  member.term = Math.max(member.term, message.term);
  // A later term may have replaced entries: only the newest leader's view of them counts.
  const { term, index } = message;
  if (term < member.ackTerm || (term === member.ackTerm && index <= member.ackIndex)) return;
  member.ackTerm = term;
  member.ackIndex = index;
  // Known once the member's state is looked at.
  member.ackEntryTerm = 0;
  member.ackChecked = -1;
}

/**
 * What a member has acknowledged to a leader equals the leader's own log: an acknowledgement that
 * reaches further than what was compared lets a leader commit what its followers do not hold. Notes
 * which entry it was, for `checkPromises`, until a later leader has replaced it.
 */
export function checkAcknowledged(change: PeerChange): void {
  const { world, group, member, raft } = change;
  const { ackIndex, ackTerm } = member;
  if (raft.term > ackTerm && !holdsAcknowledged(member, raft)) forget(member);
  if (ackIndex === member.ackChecked || raft.term !== ackTerm) return;
  member.ackChecked = ackIndex;
  member.ackEntryTerm = termAt(raft.log, ackIndex as LogIndex) ?? 0;
  const other = group.members.get(group.leaders.get(ackTerm) ?? (0 as PeerId));
  const leader = other?.raft;
  if (other === undefined || leader?.role !== "leader" || leader.term !== ackTerm) return;
  passed(world, "kept promises");
  const known = termAt(leader.log, ackIndex as LogIndex);
  const own = termAt(raft.log, ackIndex as LogIndex);
  if (ackIndex <= leader.log.base || own === undefined || own === known) return;
  const there = known === undefined ? "missing" : `of term ${known}`;
  const problem = `has acknowledged entry ${ackIndex}, which is of term ${own} there and ${there} on the leader of term ${ackTerm}`;
  judge(change, "kept promises", problem, [other]);
}

/** Looks at what a node found on its disk. */
export function checkPromises(change: PeerChange): void {
  const { member, raft } = change;
  if (member.incarnation >= 0 || member.term > 0)
    judge(change, "kept promises", brokenPromise(member, raft));
}

function brokenPromise(member: Member, raft: RaftState): string | undefined {
  const { ackIndex, ackTerm, ackEntryTerm } = member;
  if (raft.term < member.term)
    return `restarted in term ${raft.term}, but had voted or acknowledged in term ${member.term}`;
  const vote = member.votes.get(raft.term) ?? raft.vote;
  if (vote !== raft.vote)
    return `restarted with a vote for ${raft.vote} in term ${raft.term}; it voted for ${vote}`;
  const { last, lastTerm } = raft.log;
  if (holdsAcknowledged(member, raft) || lastTerm > ackTerm) return undefined;
  const entry = ackEntryTerm === 0 ? "" : ` of term ${ackEntryTerm}`;
  return (
    `restarted with entries up to ${last} (term ${lastTerm}), but had acknowledged ` +
    `entry ${ackIndex}${entry} to the leader of term ${ackTerm}, and has lost it`
  );
}

/** Whether the last entry that it has acknowledged is in the log, or was and is applied. */
function holdsAcknowledged({ ackIndex, ackEntryTerm }: Member, { log }: RaftState): boolean {
  if (ackIndex <= log.base) return true;
  const term = termAt(log, ackIndex as LogIndex);
  return term !== undefined && (ackEntryTerm === 0 || term === ackEntryTerm);
}

/** A later leader has replaced the entry: it was not committed, and nobody counts on it. */
function forget(member: Member): void {
  member.ackIndex = 0;
  member.ackEntryTerm = 0;
}
