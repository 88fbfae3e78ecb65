/**
 * Handles a fatal write error. Only a restart can tell what the disk holds, so all pending and
 * later requests fail.
 */
import { abandon } from "../region/destroy.ts";
import { regionErrorReply } from "../region/errors.ts";
import { fail } from "../region/propose.ts";
import { Registry } from "../region/registry.ts";
import { reply } from "../region/turn.ts";
import { noWaiters } from "../storage/table/waiters.ts";
import { answerError, diskFailureError } from "./admission/errors.ts";
import { rejectWrite } from "./flow/control.ts";
import type { StoreState } from "./state.ts";
import { emptyScheduler } from "./scheduler/state.ts";
import { abandonWrites } from "./scheduler/writes.ts";
import type { StoreTurn } from "./turn.ts";
import { EMPTY_POOL } from "./reads/state.ts";
import * as idMap from "../base/id-map.ts";
import { itemsOf, queueOf } from "../base/queue.ts";
import { noPdCalls } from "./pd/state.ts";
import { failImports } from "./import/service.ts";
import { NO_IMPORTS } from "./import/state.ts";
import { failFeeds } from "./feed/service.ts";
import { NO_FEEDS } from "./feed/state.ts";

/** Fails all pending requests. Returns the state before the step, without them. */
export function failAllRequests(turn: StoreTurn): StoreState {
  const { before } = turn;
  if (before.disk.failure !== undefined) return before;
  const error = diskFailureError(turn);
  for (const { write } of itemsOf(turn.flow.queue)) rejectWrite(turn, write, error);
  for (const { ticket, call } of [...turn.readPool.tasks, ...turn.work.suspendedReads]) {
    answerError(turn, ticket, call, error);
  }
  for (const { purpose } of idMap.values(turn.pd.calls.byTicket)) {
    // An automatic split has no client.
    if (purpose.type !== "split" || purpose.ticket === undefined) continue;
    reply(turn, purpose.ticket, regionErrorReply("SplitRegion", error));
  }
  const reason = "a disk write failed before the entry was applied";
  for (const replica of turn.replicas.all()) abandon(turn, replica, reason, error);
  abandonWrites(turn, error);
  for (const { write } of turn.scheduler.rawDeletions) fail(turn, write.caller, error);
  failImports(turn);
  failFeeds(turn);
  const replicas = new Registry(before.replicas);
  for (const replica of replicas.all()) replicas.put({ ...replica, pending: [], reads: [] });
  return {
    ...before,
    disk: { ...before.disk, failure: turn.disk.failure, events: [] },
    flow: { ...before.flow, queue: queueOf(), queuedBytes: 0 },
    pd: { ...before.pd, calls: noPdCalls() },
    waiters: noWaiters(),
    readPool: EMPTY_POOL,
    imports: NO_IMPORTS,
    feeds: NO_FEEDS,
    replicas: replicas.done(),
    timestamps: turn.timestamps,
    locks: turn.locks,
    scheduler: { ...turn.scheduler, waitQueues: emptyScheduler().waitQueues, rawDeletions: [] },
  };
}
