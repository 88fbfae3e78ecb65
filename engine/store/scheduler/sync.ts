/**
 * A new leader does not know at which timestamps its predecessor has read. It asks the oracle for
 * one, which is above them all, before it calculates any commit timestamp. So does the target
 * of a merge, for the reads that the source has served.
 */
import { idKey } from "../../base/big-endian.ts";
import type { LogIndex, RegionId, Term } from "../../base/ids.ts";
import { composeTimestamp } from "../../base/timestamp.ts";
import * as tree from "../../base/tree.ts";
import type { TsoResponse } from "../../protocol/gen/pdpb.ts";
import { isLeader, term } from "../../raft/query.ts";
import { type Replica, regionId } from "../../region/replica.ts";
import { raise } from "../../concurrency/concurrency.ts";
import type { StoreTurn } from "../turn.ts";
import { requestTimestamp } from "./oracle.ts";
import { setParts } from "./parts.ts";

/** The leadership and the last merge that a timestamp was requested after. */
export interface SyncPoint {
  readonly term: Term;
  readonly mergedAt: LogIndex;
}

const isCurrent = (point: SyncPoint | undefined, replica: Replica): boolean =>
  point?.term === term(replica.raft) && point.mergedAt === replica.mergedAt;

export const isSynced = (turn: Pick<StoreTurn, "transactions">, replica: Replica): boolean =>
  isCurrent(tree.get(turn.transactions.synced, idKey(regionId(replica))), replica);

/** The region has left this store. */
export function forgetSync(turn: StoreTurn, region: RegionId): void {
  setParts(turn, { synced: tree.remove(turn.transactions.synced, idKey(region)) });
}

/** Requests a timestamp if `replica` leads and is not synced. */
export function syncMaxTs(turn: StoreTurn, replica: Replica): void {
  if (!isLeader(replica.raft) || turn.pd.registration.type !== "joined") return;
  const region = regionId(replica);
  const current = term(replica.raft);
  if (isSynced(turn, replica)) return;
  requestTimestamp(turn, {
    type: "max_timestamp",
    region,
    term: current,
    mergedAt: replica.mergedAt,
  });
}

/** `response` is undefined if the call failed. The next tick repeats it. */
export function onMaxTs(
  turn: StoreTurn,
  region: RegionId,
  requested: SyncPoint,
  response: TsoResponse | undefined,
): void {
  const timestamp = response?.timestamp;
  const replica = turn.replicas.get(region);
  if (timestamp === undefined || replica === undefined || !isLeader(replica.raft)) return;
  if (!isCurrent(requested, replica)) return;
  const { concurrency, synced } = turn.transactions;
  const { physical, logical } = timestamp;
  setParts(turn, {
    concurrency: raise(concurrency, composeTimestamp(physical, logical)),
    synced: tree.set(synced, idKey(region), requested),
  });
}
