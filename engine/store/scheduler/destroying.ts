/**
 * `UnsafeDestroyRange` deletes all versions and locks of a range. The caller sends it to every
 * store and ensures that the range is unused. TiKV bypasses Raft, so a lagging replica may restore
 * data. Here each store proposes the deletion to the regions that it leads, which keeps replicas
 * equal and survives crashes. A region without a working leader gives an error, and the caller
 * retries. A region whose leader moves between the calls may be missed.
 */
import { assert } from "../../base/assert.ts";
import { idKey } from "../../base/big-endian.ts";
import type { RegionId, Ticket } from "../../base/ids.ts";
import * as tree from "../../base/tree.ts";
import type { Tree } from "../../base/tree.ts";
import { deleteRange } from "../../mvcc/command/delete-range.ts";
import { rangeOf } from "../../mvcc/keys.ts";
import {
  DeleteRangeRequest,
  type UnsafeDestroyRangeRequest,
  UnsafeDestroyRangeResponse,
} from "../../protocol/gen/kvrpcpb.ts";
import { UNAVAILABLE } from "../../protocol/status.ts";
import { isLeader, leader } from "../../raft/query.ts";
import { regionId } from "../../region/replica.ts";
import { reply, type ApplyResult } from "../../region/turn.ts";
import type { KvOperation } from "../../storage/types.ts";
import { refuse } from "../admission.ts";
import type { StoreTurn } from "../turn.ts";
import { addToBatch } from "./batch.ts";
import { onWritten } from "./memory.ts";
import { setParts } from "./parts.ts";

/** A call under way, by `idKey` of its ticket. */
export type Destroying = Tree<Destruction>;

interface Destruction {
  readonly regions: readonly RegionPart[];
  /** Regions whose entry has not been applied yet. */
  readonly left: number;
  /** The first error of any region, or empty. */
  readonly problem: string;
}

interface RegionPart {
  readonly region: RegionId;
  readonly operations: readonly KvOperation[];
}

export function onUnsafeDestroyRange(
  turn: StoreTurn,
  ticket: Ticket,
  { startKey, endKey }: UnsafeDestroyRangeRequest,
): void {
  if (turn.identity === undefined || !turn.disk.opened) {
    refuse(turn, ticket, UNAVAILABLE, "the store is starting");
    return;
  }
  if (turn.disk.failure !== undefined) {
    answer(turn, ticket, `the disk has failed at ${turn.disk.failure.file}`);
    return;
  }
  const request = DeleteRangeRequest.make({ startKey, endKey });
  const { start, end } = rangeOf(request);
  const regions: RegionPart[] = [];
  let problem = "";
  for (const replica of turn.replicas.overlapping(start, end)) {
    const leads = isLeader(replica.raft);
    if (!leads && leader(replica.raft) !== undefined) continue;
    if (!leads || replica.damaged !== undefined) {
      problem = `region ${replica.region.id} has no leader, or its leader is quarantined`;
      continue;
    }
    const bounds = { start: replica.region.startKey, end: replica.region.endKey };
    const { operations } = deleteRange(request, bounds);
    if (operations.length === 0) continue;
    // It is replicated like a `KvDeleteRange`.
    addToBatch(turn, replica, operations, { ticket, method: "KvDeleteRange", commands: 0 });
    regions.push({ region: regionId(replica), operations });
  }
  if (regions.length === 0) answer(turn, ticket, problem);
  else setDestruction(turn, ticket, { regions, left: regions.length, problem });
}

/** Handles one region's apply result. False if the ticket belongs to another method. */
export function onDestroyed(turn: StoreTurn, { ticket, error }: ApplyResult): boolean {
  const under = tree.get(turn.transactions.destroying, idKey(ticket));
  if (under === undefined) return false;
  const left = under.left - 1;
  assert(left >= 0, "each region settles its part once");
  const problem = under.problem === "" ? (error?.message ?? "") : under.problem;
  if (left > 0) {
    setDestruction(turn, ticket, { regions: under.regions, left, problem });
    return true;
  }
  const { destroying } = turn.transactions;
  setParts(turn, {
    destroying: tree.remove(destroying, idKey(ticket)),
  });
  for (const { region, operations } of under.regions) onWritten(turn, region, operations);
  answer(turn, ticket, problem);
  return true;
}

function setDestruction(turn: StoreTurn, ticket: Ticket, destruction: Destruction): void {
  const { transactions } = turn;
  const destroying = tree.set(transactions.destroying, idKey(ticket), destruction);
  setParts(turn, { destroying });
}

function answer(turn: StoreTurn, ticket: Ticket, error: string): void {
  const response = UnsafeDestroyRangeResponse.make({ error });
  reply(turn, ticket, { method: "UnsafeDestroyRange", response });
}
