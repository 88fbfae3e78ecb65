/**
 * Redirects the requests that wait for a disk whose reads hang. Raft notices only a hung write. A
 * leader hands over first, and a region without another replica keeps waiting.
 */
import * as idMap from "../../base/id-map.ts";
import type { RegionId, Ticket } from "../../base/ids.ts";
import { isLeader } from "../../raft/query.ts";
import { notLeader, type RegionError } from "../../region/errors.ts";
import { isWaiting, releaseWaiter } from "../../region/try-read.ts";
import type { Waiters } from "../../storage/table/waiters.ts";
import { failWaitingReads } from "../reads/pool.ts";
import { handOver } from "./hand-over.ts";
import { runningOf } from "./state.ts";
import type { SchedulerTurn } from "./turn.ts";

/** Call at every tick while a read hangs. */
export function redirectDiskWaiters(turn: SchedulerTurn, waiters: Waiters): void {
  const errorFor = (region: number): RegionError | undefined => {
    const replica = turn.replicas.get(region as RegionId);
    if (replica === undefined || replica.region.peers.length < 2) return undefined;
    if (!isLeader(replica.raft)) return notLeader(region, undefined);
    handOver(turn, replica);
    return undefined;
  };
  failWaitingReads(turn, errorFor);
  for (const ticket of turn.readPool.writes) failWaitingWrite(turn, ticket, errorFor);
  // The entries of these regions are in the log, so their callers wait for the next leader.
  for (const [region] of idMap.entries(waiters.byKind.get("apply") ?? idMap.empty())) {
    const replica = turn.replicas.get(region as RegionId);
    if (replica !== undefined && isWaiting(turn, "apply", region)) handOver(turn, replica);
  }
}

function failWaitingWrite(
  turn: SchedulerTurn,
  ticket: Ticket,
  errorFor: (region: number) => RegionError | undefined,
): void {
  const running = runningOf(turn.scheduler, ticket);
  const error = running && isWaiting(turn, "write", ticket) ? errorFor(running.region) : undefined;
  if (error === undefined) return;
  releaseWaiter(turn, "write", ticket);
  turn.applyResults.push({ ticket, error });
}
