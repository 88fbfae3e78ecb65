/** A leader finds a follower's log in few steps, and offers only a snapshot that has arrived. */
import { nextIndex } from "../../../engine/base/ids.ts";
import { termAt } from "../../../engine/raft/log.ts";
import type { RaftMessage } from "../../../engine/raft/types.ts";
import { type PeerStep, type Problem, receivedBy } from "../published-step.ts";

/** For a message that a step with a single input sends. */
export function probeProblem(peer: PeerStep, to: number, message: RaftMessage): Problem {
  const { step, after } = peer;
  if (message.type === "append_request") {
    const progress = after.peers.find((one) => one.peer === to);
    const isOpen = progress?.state === "probe" && !progress.waiting;
    return isOpen ? `does not wait for the answer to its probe of peer ${to}` : undefined;
  }
  if (message.type === "append_response" && message.rejected) return hintProblem(peer, message);
  const [input] = step.inputs;
  if (message.type !== "snapshot" || input?.type !== "received") return undefined;
  const isRefused = input.message.type === "snapshot_ack" && input.message.status === "refused";
  return isRefused ? `tells peer ${to} to install a snapshot that it has refused` : undefined;
}

/** The hint of a rejection is the last entry that can still equal the leader's. */
function hintProblem(
  peer: PeerStep,
  { hintIndex, hintTerm }: Extract<RaftMessage, { type: "append_response" }>,
): Problem {
  const [request] = receivedBy(peer);
  const { log, term } = peer.after;
  if (request?.type !== "append_request" || request.term < term) return undefined;
  const { previousIndex, previousTerm } = request;
  const next = hintIndex < previousIndex ? termAt(log, nextIndex(hintIndex)) : undefined;
  const isLast = hintTerm <= previousTerm && (next ?? Infinity) > previousTerm;
  return isLast ? undefined : `rejects an append with the needless hint ${hintIndex}/${hintTerm}`;
}
