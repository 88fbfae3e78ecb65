/**
 * Ranges whose deletion is proposed and not yet applied. A range deletion takes no latches, so a
 * write to such a range waits: evaluated now, it would rest on records that are gone when it is
 * applied, as a commit whose value was deleted.
 */
import { inRange, type Key } from "../../base/bytes.ts";
import type { Ticket } from "../../base/ids.ts";
import type { KvOperation } from "../../storage/types.ts";
import { confirm } from "./running.ts";
import { runningOf } from "./state.ts";
import type { SchedulerTurn } from "./turn.ts";

/** Call when the operations of `ticket` are proposed. Those of a deletion share one range. */
export function noteDeletion(
  { scheduler }: SchedulerTurn,
  ticket: Ticket,
  [first]: readonly KvOperation[],
): void {
  if (first?.type !== "delete_range") return;
  const { start, end } = first;
  scheduler.deleting = [...scheduler.deleting, { ticket, start, end, waiting: [] }];
}

/** True if the write must wait. It keeps its latches, and `endDeletion` schedules it again. */
export function awaitDeletion(
  { scheduler }: SchedulerTurn,
  ticket: Ticket,
  keys: readonly Key[],
): boolean {
  if (scheduler.deleting.length === 0) return false;
  const found = scheduler.deleting.find(({ start, end }) =>
    keys.some((key) => inRange(key, start, end)),
  );
  if (found === undefined) return false;
  scheduler.deleting = scheduler.deleting.map((one) =>
    one === found ? { ...one, waiting: [...one.waiting, ticket] } : one,
  );
  return true;
}

/** Call when all entries of `ticket` are applied or have failed. */
export function endDeletion(turn: SchedulerTurn, ticket: Ticket): void {
  const { deleting } = turn.scheduler;
  if (deleting.length === 0) return;
  turn.scheduler.deleting = deleting.filter((one) => one.ticket !== ticket);
  for (const next of deleting.flatMap((one) => (one.ticket === ticket ? one.waiting : []))) {
    const running = runningOf(turn.scheduler, next);
    if (running !== undefined) confirm(turn, running);
  }
}
