/** Starts writes as flow control admits them. */
import type { IncomingWrite } from "../flow/state.ts";
import { onMvccWrite } from "./writes.ts";
import type { SchedulerTurn } from "./turn.ts";
import { admitWrite, admitQueuedWrites, replicaOf, throttlingOf } from "../flow/control.ts";
import { admit } from "../admission/checks.ts";
import { hasSpaceElsewhere } from "../flow/disk-full.ts";
import { handOver } from "./hand-over.ts";

export function submitWrite(turn: SchedulerTurn, write: IncomingWrite, deadlineAt: number): void {
  if (write.type === "transactional" && throttlingOf(turn).type !== "open") {
    // A follower must redirect the caller, who would otherwise wait for this store to recover.
    const { ticket, call } = write;
    if (admit(turn, ticket, call, call.request.context, true) === undefined) return;
  }
  if (admitWrite(turn, write, deadlineAt)) startWrite(turn, write, deadlineAt);
  else if (throttlingOf(turn).type === "full") leaveFullDisk(turn, write);
}

/** The caller's next attempt then finds a leader that has space. */
function leaveFullDisk(turn: SchedulerTurn, write: IncomingWrite): void {
  const replica = replicaOf(turn, write);
  if (replica !== undefined && hasSpaceElsewhere(turn, replica.region)) handOver(turn, replica);
}

export function startQueuedWrites(turn: SchedulerTurn): void {
  if (turn.flow.queue.length === 0) return;
  admitQueuedWrites(turn, ({ write, deadlineAt }) => startWrite(turn, write, deadlineAt));
}

function startWrite(turn: SchedulerTurn, write: IncomingWrite, deadlineAt: number): void {
  if (write.type === "transactional") {
    onMvccWrite(turn, write.ticket, write.call, deadlineAt);
    return;
  }
  turn.staged.writes ??= new Map();
  turn.staged.writes.getOrInsert(write.region, []).push(write.proposal);
}
