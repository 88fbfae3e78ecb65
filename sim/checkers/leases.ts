/**
 * Leases do not overlap: at the moment a leader is elected, and whenever it commits, no other
 * member of the group may answer reads from a lease. Judged in true time, each lease by its own
 * node's clock. (A lease that outlives an election does no harm before the first commit; but voters
 * promise more than that, and the broken promise is seen far more often than its harm.) A lease
 * includes what its store could credit to it from the support of other stores.
 */
import { inForce, isSoleVoter } from "../../engine/raft/configuration.ts";
import { leaseValid } from "../../engine/raft/lease.ts";
import type { RaftState } from "../../engine/raft/state.ts";
import { creditedRaft } from "../../engine/region/support.ts";
import { readClock } from "../clock/clock.ts";
import type { World } from "../kernel/world.ts";
import { type Group, judge, type Member, nameOf, type PeerChange, staysLeader } from "./group.ts";
import { replicaIn } from "./published-step.ts";
import { passed } from "./verdict.ts";

/** Looks for other lease holders where `member` has just begun to lead or committed something. */
export function checkLeases(change: PeerChange): void {
  const { world, group, member, before, raft } = change;
  if (before !== undefined) checkPromise(change, before);
  if (raft.role !== "leader") return;
  if (before?.transfer !== undefined && raft.transfer === undefined) checkAbortedTransfer(change);
  const isNew = !staysLeader(change);
  if (!isNew && before?.commit === raft.commit) return;
  passed(world, "disjoint leases");
  for (const other of group.members.values()) {
    if (other === member || other.raft?.role !== "leader") continue;
    // A deposed leader may learn late that what it wrote is committed: its successor has it too.
    if (other.raft.term > raft.term) continue;
    const held = creditedState(world, group, other);
    if (held === undefined || !leaseValid(held.raft, held.nowMs)) continue;
    const holder = `${nameOf(group, other)} still holds the lease of term ${other.raft.term}`;
    const problem = `${isNew ? "is elected" : "commits"} in term ${raft.term} while ${holder}`;
    return judge(change, "disjoint leases", problem, [other]);
  }
}

/** Voters obey a delayed `TimeoutNow` until they hear of the abort, so none counts before that. */
function checkAbortedTransfer(change: PeerChange): void {
  const { world, group, member: leader } = change;
  const held = creditedState(world, group, leader);
  if (held === undefined || isSoleVoter(inForce(held.raft.history).configuration, leader.peer))
    return;
  const problem = "has a lease before any voter knows that its transfer is aborted";
  judge(change, "disjoint leases", leaseValid(held.raft, held.nowMs) ? problem : undefined);
}

/**
 * A member that votes, or asks for votes, does not count towards the lease of its term's leader,
 * even if a restart has made it forget that leader.
 */
function checkPromise(change: PeerChange, before: RaftState): void {
  const { world, group, member, raft } = change;
  const hasVoted = raft.term === before.term + 1 && raft.vote !== 0;
  if (!(hasVoted || raft.campaigns > before.campaigns)) return;
  const elected = group.leaders.get(before.term);
  const leader = elected === undefined ? undefined : group.members.get(elected);
  const held = leader && creditedState(world, group, leader);
  if (leader === undefined || held?.raft.term !== before.term) return;
  const { peers, transfer } = held.raft;
  const progress = peers.find(({ peer }) => peer === member.peer);
  if (progress === undefined) return;
  if (transfer !== undefined || held.nowMs >= progress.leaseUntilMs)
    return passed(world, "disjoint leases");
  const problem = `takes part in an election while ${nameOf(group, leader)} still counts it towards the lease of term ${before.term}`;
  judge(change, "disjoint leases", problem, [leader]);
}

/** Undefined if the member's process has ended. */
function creditedState(
  world: World,
  { region }: Group,
  { machine, incarnation, raft }: Member,
): { readonly raft: RaftState; readonly nowMs: number } | undefined {
  const lives = machine.status === "up" || machine.status === "paused";
  if (!lives || machine.incarnation !== incarnation || raft === undefined) return undefined;
  const nowMs = readClock(machine.clock, world.timeUs).monotonicMs;
  if (machine.kind !== "store" || machine.state === undefined) return { raft, nowMs };
  const replica = replicaIn(machine.state, region);
  if (replica?.raft.config !== raft.config) return { raft, nowMs };
  return { raft: creditedRaft(machine.state.replicas.activity, replica, nowMs), nowMs };
}
