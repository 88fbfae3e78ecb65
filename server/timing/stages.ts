/** Reads from a store's state in which stage each unanswered request is. */
import * as idMap from "../../engine/base/id-map.ts";
import type { Ticket } from "../../engine/base/ids.ts";
import { itemsOf } from "../../engine/base/queue.ts";
import { waiters } from "../../engine/concurrency/wait-queues.ts";
import type { LockInfo } from "../../engine/protocol/gen/kvrpcpb.ts";
import type { StoreState } from "../../engine/store/index.ts";
import {
  APPLY,
  LATCH,
  LOCK,
  OTHER,
  READ,
  READ_INDEX,
  REPLICATION,
  type Stage,
  SYNC,
  THROTTLE,
} from "./trace.ts";

/**
 * Visits the requests that the store holds. Of the requests that wait in a replica, it visits only
 * those in `regions`. If it visits a request twice, the later stage is the more exact one.
 */
export function visitStages(
  { scheduler, locks, flow, readPool, replicas }: StoreState,
  regions: Iterable<number>,
  visit: (ticket: Ticket, stage: Stage, lock?: LockInfo) => void,
): void {
  if (scheduler.running.size > 0) {
    for (const { ticket, operations } of idMap.values(scheduler.running)) {
      if (operations.length > 0) continue;
      const missing = idMap.get(locks.latches.holders, ticket)?.missing ?? 0;
      visit(ticket, missing > 0 ? LATCH : OTHER);
    }
  }
  if (scheduler.waitQueues.size > 0)
    for (const { ticket, lock } of waiters(scheduler.waitQueues)) visit(ticket, LOCK, lock);
  if (flow.queue.length > 0) {
    for (const { write } of itemsOf(flow.queue))
      visit(write.type === "raw" ? write.proposal.caller.ticket : write.ticket, THROTTLE);
  }
  for (const { write } of scheduler.rawDeletions) visit(write.caller.ticket, OTHER);
  for (const { ticket } of readPool.tasks) visit(ticket, READ);
  for (const ticket of readPool.writes) visit(ticket, READ);
  for (const region of regions) {
    const replica = idMap.get(replicas.byId, region);
    if (replica === undefined) continue;
    const { durable, commit } = replica.raft;
    for (const { calls } of replica.reads)
      for (const { ticket } of calls) visit(ticket, READ_INDEX);
    for (const { index, callers } of replica.pending) {
      const stage = index > durable ? SYNC : index > commit ? REPLICATION : APPLY;
      for (const { ticket } of callers) visit(ticket, stage);
    }
  }
}
