/**
 * A leader proposes only a configuration that can commit, and whose quorums meet the last one's.
 */
import type { PeerId } from "../../../engine/base/ids.ts";
import type { Progress } from "../../../engine/raft/progress.ts";
import type { Configuration } from "../../../engine/raft/types.ts";
import { type PeerStep, type Problem, verify, isQuorum } from "../published-step.ts";

export function checkConfigurationChange(peer: PeerStep): void {
  const { step, region, before, after } = peer;
  if (before.history === after.history || before.role !== "leader" || after.role !== "leader")
    return;
  const next = after.history.find(({ index }) => index > before.log.last);
  if (next === undefined || before.term !== after.term) return;
  const problem = changeProblem(peer, before.history.at(-1)!.configuration, next.configuration);
  verify(
    step,
    "Raft progress",
    problem && `proposes a configuration at entry ${next.index} ${problem}`,
    region,
  );
}

function changeProblem(
  { step, before, after }: PeerStep,
  old: Configuration,
  next: Configuration,
): Problem {
  const { id, electionMs } = after.config;
  const changed = (voters: readonly PeerId[]): number =>
    voters.filter((peer) => !old.voters.includes(peer)).length +
    old.voters.filter((peer) => !voters.includes(peer)).length;
  if (old.outgoing.length > 0) {
    return changed(next.voters) + next.outgoing.length > 0
      ? "before it has left the joint one"
      : undefined;
  }
  if (next.outgoing.length > 0 ? changed(next.outgoing) > 0 : changed(next.voters) > 1)
    return "whose quorums need not meet the old ones";
  if (before.transfer !== undefined && before.transfer === after.transfer)
    return "during a leader transfer";
  const hasQuorum = (counts: (progress: Progress) => boolean): boolean =>
    isQuorum(
      next,
      (voter) =>
        voter === id || after.peers.some((progress) => progress.peer === voter && counts(progress)),
    );
  if (!hasQuorum(({ matched }) => matched >= before.log.base))
    return "whose quorum needs a snapshot";
  return hasQuorum(({ heardMs }) => step.nowMs - heardMs < electionMs)
    ? undefined
    : "whose quorum is silent";
}
