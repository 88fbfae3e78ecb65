/** Starts the generation and the transfer of snapshots. `region/snapshot/` has the protocol. */
import { drive } from "../../region/drive.ts";
import { type Sent, withGenerationTicket } from "../../region/snapshot/generation.ts";
import { type Replica, regionId } from "../../region/replica.ts";
import { takeTicket } from "../context.ts";
import { isLeader } from "../../raft/query.ts";
import { freeSendSlots, OLDER_RUNS } from "../../region/snapshot/limit.ts";
import { dropSilentFollowers, advanceSending } from "../../region/snapshot/send.ts";
import { stepDisk } from "../disk/io.ts";
import type { ReplicasTurn } from "./turn.ts";

/** Stores the replica and reports the results of its snapshot transfers to Raft. */
export function applySendResult(turn: ReplicasTurn, { replica, inputs }: Sent): void {
  turn.replicas.put(replica);
  let current: Replica | undefined = replica;
  for (const input of inputs) {
    if (current !== undefined) current = drive(turn, current, input);
  }
}

/** When more snapshots wait than may be sent, the oldest go first. */
export function startWaitingSnapshots(turn: ReplicasTurn, awake: readonly Replica[]): void {
  const waiting = awake.filter(
    ({ outgoing, generation }) => outgoing.length > 0 && generation === undefined,
  );
  if (waiting.length <= freeSendSlots(turn)) return;
  const sinceOf = ({ outgoing }: Replica): number =>
    Math.min(...outgoing.map(({ since }) => since));
  for (const region of waiting.sort((a, b) => sinceOf(a) - sinceOf(b)).map(regionId)) {
    if (freeSendSlots(turn) <= 0) return;
    const replica = turn.replicas.get(region);
    if (replica === undefined || !isLeader(replica.raft)) continue;
    const left = dropSilentFollowers(turn, replica);
    const begun = advanceSending(turn, left.replica);
    applySendResult(turn, { replica: begun.replica, inputs: [...left.inputs, ...begun.inputs] });
  }
}

/** Starts generating the requested snapshots, now that the applied state is frozen. */
export function generateSnapshots(turn: ReplicasTurn): void {
  for (const replica of turn.replicas.active()) {
    const { generation, region } = replica;
    if (generation === undefined || generation.ticket !== undefined) continue;
    const ticket = takeTicket(turn);
    const { startKey: start, endKey: end } = region;
    const roomBytes = turn.disk.freeBytes - turn.storeConfig.throttle.reserveBytes;
    const options = { roomBytes, olderRuns: OLDER_RUNS };
    stepDisk(turn, { type: "extract", ticket, region: regionId(replica), start, end, ...options });
    turn.replicas.put(withGenerationTicket(replica, ticket));
  }
}
