/** The transitions that can trigger a fault. */
import type { Machine, World } from "../kernel/world.ts";
import { eventType, on, emit, type EventType } from "../kernel/run-state.ts";
import { PEER_CHANGED } from "../checkers/group.ts";
import { REPLICA_CHANGED } from "../kernel/events.ts";
import type { RaftState } from "../../engine/raft/state.ts";
import { inForce } from "../../engine/raft/configuration.ts";

/** The triggers that any run can reach. Only latent damage leads to `repairs`. */
export const MOMENTS = ["elections", "changes", "snapshots", "merges", "sealed_merges"] as const;

export type Moment = (typeof MOMENTS)[number] | "repairs";

/** Emitted during the step that made the transition. */
export const MOMENT_REACHED: EventType<[machine: Machine, moment: Moment]> = eventType();

export function emitMoments(world: World): void {
  on(world, PEER_CHANGED, (_world, _group, { machine }, before, raft) =>
    emitRaftMoments(world, machine, before, raft),
  );
  on(world, REPLICA_CHANGED, (_, machine, before, { merge, damaged }) => {
    if (damaged?.isVoluntary && !before?.damaged) emit(world, MOMENT_REACHED, machine, "repairs");
    if (before?.merge?.phase === merge?.phase) return;
    emit(world, MOMENT_REACHED, machine, "merges");
    if (merge?.phase === "sealed") emit(world, MOMENT_REACHED, machine, "sealed_merges");
  });
}

function emitRaftMoments(
  world: World,
  machine: Machine,
  before: RaftState | undefined,
  raft: RaftState,
): void {
  const campaignsOrLeads = raft.role === "candidate" || raft.role === "leader";
  if (before?.role !== raft.role && campaignsOrLeads) {
    emit(world, MOMENT_REACHED, machine, "elections");
  }
  if (raft.restoring !== undefined && before?.restoring === undefined) {
    emit(world, MOMENT_REACHED, machine, "snapshots");
  }
  if (before === undefined || before.history === raft.history) return;
  if (inForce(before.history).index === inForce(raft.history).index) return;
  emit(world, MOMENT_REACHED, machine, "changes");
}
