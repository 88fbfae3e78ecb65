/** Schedules and ends a running write, and passes its latches on. */
import { assert } from "../../base/assert.ts";
import * as idMap from "../../base/id-map.ts";
import type { Ticket } from "../../base/ids.ts";
import type { TikvReply } from "../../protocol/services.ts";
import { canReadLocally, leaseTime } from "../../raft/query.ts";
import { type RegionError, regionErrorReply } from "../../region/errors.ts";
import { reply } from "../../region/turn.ts";
import { hasLatches, releaseLatches } from "../locks/latches.ts";
import { stageRead } from "../reads/requests.ts";
import { forgetLocks } from "../timestamps/max-ts.ts";
import { type Running, runningOf } from "./state.ts";
import type { SchedulerTurn } from "./turn.ts";

/** Schedules the evaluation: at once under the lease, otherwise after a read index. */
export function confirm(turn: SchedulerTurn, { ticket, region, call }: Running): void {
  const replica = turn.replicas.get(region);
  if (
    replica !== undefined &&
    canReadLocally(replica.raft, leaseTime(turn.now, replica.raft.config))
  ) {
    turn.readyWrites.push(ticket);
    return;
  }
  stageRead(turn, region, { ticket, call });
}

export function endWith(turn: SchedulerTurn, running: Running, error: RegionError): void {
  end(turn, running, regionErrorReply(running.call.method, error));
}

/** Answers the command and releases its latches. */
export function end(turn: SchedulerTurn, running: Running, answer: TikvReply): void {
  if (running.operations.length === 0) forgetLocks(turn, running.memoryLocks);
  if (!running.answered) reply(turn, running.ticket, answer);
  const { size } = turn.scheduler.running;
  turn.scheduler.running = idMap.remove(turn.scheduler.running, running.ticket);
  assert(turn.scheduler.running.size === size - 1, "a write ends once");
  free(turn, running);
  endDeletion(turn, running.ticket);
}

/** Schedules the writes that wait for `ticket` (`deleting.ts`), which is applied or has ended. */
export function endDeletion(turn: SchedulerTurn, ticket: Ticket): void {
  const { deleting } = turn.scheduler;
  if (deleting.length === 0) return;
  turn.scheduler.deleting = deleting.filter((one) => one.ticket !== ticket);
  for (const next of deleting.flatMap((one) => (one.ticket === ticket ? one.waiting : []))) {
    const running = runningOf(turn.scheduler, next);
    if (running !== undefined) confirm(turn, running);
  }
}

/** Releases the command's latches, if it holds any. */
export function free(turn: SchedulerTurn, { ticket }: Running): void {
  if (!hasLatches(turn, ticket)) return;
  for (const next of releaseLatches(turn, ticket)) {
    const waiting = runningOf(turn.scheduler, next);
    assert(waiting !== undefined, "latches pass only to a running write");
    confirm(turn, waiting);
  }
}
