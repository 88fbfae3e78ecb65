/** What a PD member knows at first hand about members that cannot count towards a quorum. */
import type { PeerId } from "../../engine/base/ids.ts";
import { findPeer } from "../../engine/placement/catalog/peers.ts";
import { leaderOf, membersOf, type PlacementState } from "../../engine/placement/index.ts";
import { committed, progress } from "../../engine/raft/query.ts";
import { pressure } from "../../engine/storage/lsm/pressure.ts";

/** By the member's name. Each problem continues the sentence "placement member NAME ...". */
export type MemberProblems = ReadonlyMap<string, string>;

/** How long a follower may be silent or behind, in election timeouts. */
const GRACE_TIMEOUTS = 3;

export class MemberChecks {
  /** The leader's commit index at two earlier checks. `due` is at least one grace period old. */
  #due = 0;
  #next = { index: 0, atMs: Number.NEGATIVE_INFINITY };

  /** The member's own problem, and on the leader those of its followers. */
  problems(state: PlacementState, nowMs: number): MemberProblems {
    const graceMs = GRACE_TIMEOUTS * state.config.raft.electionMs;
    if (nowMs - this.#next.atMs >= graceMs) {
      this.#due = this.#next.index;
      this.#next = { index: committed(state.raft), atMs: nowMs };
    }
    const followerProblem = (member: PeerId): string | undefined => {
      const peer = findPeer(state.catalog.peers, member);
      const follower = progress(state.raft).find((one) => one.peer === peer?.id);
      if (follower === undefined) return undefined;
      if (nowMs - follower.heardMs > graceMs) return "does not answer the leader's Raft messages";
      if (follower.matched < this.#due) return "is behind the leader's log: check its disk";
      return peer?.role === "learner" ? "is still a learner" : undefined;
    };
    const problems = new Map<string, string>();
    const { id: self, members } = state.config;
    // A member that has not joined may be missing from its own catalog.
    for (const { id, name } of [...members.filter((one) => one.id === self), ...membersOf(state)]) {
      const problem = id === self ? ownProblem(state) : followerProblem(id);
      if (problem !== undefined) problems.set(name, problem);
    }
    return problems;
  }
}

function ownProblem(state: PlacementState): string | undefined {
  const complaint = state.joining?.complaint;
  if (complaint !== undefined) return `has not joined${complaint === "" ? "" : `: ${complaint}`}`;
  if (pressure(state.storage).blocked) return "cannot write its log: the disk is full";
  return leaderOf(state) === undefined ? "knows no leader" : undefined;
}
