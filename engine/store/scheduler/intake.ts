/** Starts writes as flow control admits them. */
import type { IncomingWrite } from "../flow/state.ts";
import { onMvccWrite } from "./writes.ts";
import type { SchedulerTurn } from "./turn.ts";
import { admitWrite, admitQueuedWrites } from "../flow/control.ts";

export function submitWrite(turn: SchedulerTurn, write: IncomingWrite, deadlineAt: number): void {
  if (admitWrite(turn, write, deadlineAt)) startWrite(turn, write, deadlineAt);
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
  const list = turn.staged.writes.get(write.region);
  if (list === undefined) turn.staged.writes.set(write.region, [write.proposal]);
  else list.push(write.proposal);
}
