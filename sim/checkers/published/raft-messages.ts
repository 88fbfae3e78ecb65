/** The indexes, votes and permissions in a Raft message are true when it is sent. */
import * as idMap from "../../../engine/base/id-map.ts";
import type { PeerId } from "../../../engine/base/ids.ts";
import { entrySize } from "../../../engine/raft/log.ts";
import type { RaftState } from "../../../engine/raft/state.ts";
import type { RaftMessage } from "../../../engine/raft/types.ts";
import { type GroupRecord, responsesOf } from "../published-state.ts";
import { type PeerStep, type Problem, verify } from "../published-step.ts";
import { grantProblem } from "./votes.ts";
import { checkMessageIsNeeded } from "../resources/raft-work.ts";

/** Read index requests remembered per group. */
const MAX_READ_FLOORS = 256;

export function recordRaftMessage(
  group: GroupRecord,
  from: number,
  to: number,
  message: RaftMessage,
): void {
  if (message.type === "read_index_request") {
    const { readFloors } = group;
    const key = `${from}/${message.term}/${message.ticket}`;
    readFloors.getOrInsert(key, group.commit);
    if (readFloors.size > MAX_READ_FLOORS) readFloors.delete(readFloors.keys().next().value ?? "");
  } else if (message.type === "vote_response") {
    if (!message.granted) return;
    const sent = responsesOf(group, from, message.term);
    if (message.pre) sent.preVotes.add(to);
    else sent.vote = to;
  } else if (message.type === "append_response" || message.type === "heartbeat_response") {
    const sent = responsesOf(group, from, message.term);
    sent.sentAt = Math.max(sent.sentAt, message.sentAt);
    if (message.type === "heartbeat_response") sent.round = Math.max(sent.round, message.round);
    else if (!message.rejected) sent.index = Math.max(sent.index, message.index);
  }
}

export function checkRaftMessage(peer: PeerStep, to: number, message: RaftMessage): void {
  const { step, region, group, after } = peer;
  checkMessageIsNeeded(peer, to, message);
  switch (message.type) {
    case "append_request":
    case "heartbeat_request":
    case "snapshot":
      return verify(step, "Raft progress", leaderMessageProblem(peer, to, message), region);
    case "append_response":
      if (message.rejected || message.term !== after.term) return;
      return verify(step, "durable indexes", acknowledgementProblem(peer, message.index), region);
    case "vote_request":
      if (message.pre) return;
      return verify(step, "votes", unsyncedVote(after, message.term, after.config.id), region);
    case "vote_response": {
      if (!message.granted) return;
      const problem = message.pre
        ? grantProblem(peer, message.term, true)
        : unsyncedVote(after, message.term, to);
      return verify(step, "votes", problem, region);
    }
    case "read_index_response": {
      const { index, term, ticket } = message;
      const floor = group.readFloors.get(`${to}/${term}/${ticket}`) ?? 0;
      const isValid = index === 0 || (index >= floor && index <= after.commit);
      const problem = isValid
        ? undefined
        : `gives read index ${index}; the commit index was ${floor} at the request and is ${after.commit}`;
      return verify(step, "read index", problem, region);
    }
    case "timeout_now":
      return verify(step, "leader transfers", timeoutNowProblem(peer, to, message.term), region);
    default:
      return;
  }
}

function leaderMessageProblem(
  { step, region, group, after }: PeerStep,
  to: number,
  message: Extract<RaftMessage, { type: "append_request" | "heartbeat_request" | "snapshot" }>,
): Problem {
  const { type, term } = message;
  if (after.term === term && after.vote !== after.config.id) {
    return `sends ${type} in term ${term}, in which it does not lead group ${region}`;
  }
  const commit = type === "snapshot" ? message.metadata.index : message.commit;
  if (commit > after.commit) return `announces commit index ${commit} and has ${after.commit}`;
  if (type === "snapshot") return undefined;
  if (message.sentAt > step.nowMs) return `stamps ${type} with a time in the future`;
  if (type === "heartbeat_request") {
    const { index } = responsesOf(group, to, term);
    return commit > index
      ? `tells peer ${to} to commit ${commit}; it has acknowledged ${index}`
      : undefined;
  }
  if (message.entries.length < 2) return undefined;
  const bytes = message.entries.reduce((sum, entry) => sum + entrySize(entry), 0);
  const limit = after.config.maxAppendBytes;
  return bytes > limit
    ? `sends ${bytes} bytes of entries at once; the limit is ${limit}`
    : undefined;
}

function acknowledgementProblem({ step, region, before, after }: PeerStep, index: number): Problem {
  const { synced } = step.record;
  const onDisk = (synced && idMap.get(synced, region)?.last) ?? 0;
  // A snapshot that arrives later in the step lowers `durable`.
  const durable = Math.max(before.durable, after.durable, after.restoring ? onDisk : 0);
  return index > durable
    ? `acknowledges entry ${index}; its log is durable up to ${durable}`
    : undefined;
}

function unsyncedVote(
  { durableHardState: durable }: RaftState,
  term: number,
  vote: number,
): Problem {
  if (durable.term > term || (durable.term === term && durable.vote === vote)) return undefined;
  return `sends its vote for peer ${vote} in term ${term} before that is durable`;
}

function timeoutNowProblem(
  { step, group, before, after }: PeerStep,
  to: number,
  term: number,
): Problem {
  if (before.role !== "leader" || before.term !== after.term) return undefined;
  const { index } = responsesOf(group, to, term);
  if (after.role !== "leader") {
    const isEligible =
      after.history.at(-1)!.configuration.voters.includes(to as PeerId) && index >= before.commit;
    return isEligible || before.transfer !== undefined || step.inputs.length > 1
      ? undefined
      : `resigns in favour of peer ${to}, which cannot win`;
  }
  if ((before.transfer ?? after.transfer) === undefined) {
    return `lets peer ${to} campaign and keeps its lease`;
  }
  // A transfer can be replaced in the step that sends its last request.
  if (step.inputs.length === 1 && after.transfer?.to !== to && before.transfer?.to !== to) {
    return `lets peer ${to} campaign, which is not the target of its transfer`;
  }
  return index < before.log.last
    ? `lets peer ${to} campaign with ${index} of ${before.log.last} entries`
    : undefined;
}
