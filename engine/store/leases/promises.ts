/**
 * Stores the length of this store's promises (`raft/promise.ts`) in the tombstone of region 0. With
 * an election timeout of at most the default, nothing is written.
 */
import type { Ticket } from "../../base/ids.ts";
import { DEFAULT_PROMISE_MS, promisesAtStart, updatePromises } from "../../raft/promise.ts";
import type { Owns } from "../../region/turn.ts";
import { logRecords } from "../disk/io.ts";
import { WATERMARK, amendWatermark } from "../disk/tombstone-records.ts";
import { setLeases } from "./state.ts";
import type { LeasesTurn } from "./turn.ts";

const lengthToStore = ({ regionConfig }: LeasesTurn): number =>
  Math.max(regionConfig.raft.electionMs, DEFAULT_PROMISE_MS);

export function recoverPromises(turn: LeasesTurn): void {
  const owner: Owns<"promises"> = turn;
  const storedMs = turn.replicas.tombstone(WATERMARK)?.promiseMs;
  owner.promises = promisesAtStart(turn.regionConfig.raft.electionMs, storedMs);
  update(turn);
}

export function tickPromises(turn: LeasesTurn): void {
  update(turn);
  const { storedMs, earlierUntil } = turn.promises;
  const promiseMs = lengthToStore(turn);
  if (promiseMs === storedMs || turn.now.monotonicMs < earlierUntil) return;
  // An empty store has no log until PD has given it an id.
  if (turn.leases.promiseWrite !== undefined || turn.storage.identity === undefined) return;
  amendWatermark(turn, { promiseMs });
  setLeases(turn, { promiseWrite: logRecords(turn)! });
}

export function onPromiseDurable(turn: LeasesTurn, ticket: Ticket): void {
  const { promiseWrite } = turn.leases;
  if (promiseWrite !== undefined && promiseWrite <= ticket) update(turn, lengthToStore(turn));
}

function update(turn: LeasesTurn, storedMs?: number): void {
  const { promises, regionConfig, now } = turn;
  const owner: Owns<"promises"> = turn;
  const { electionMs } = regionConfig.raft;
  owner.promises = updatePromises(promises, electionMs, now.monotonicMs, storedMs);
}
