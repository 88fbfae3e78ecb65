/** What the store does beside a command's writes, for clients that would go wrong by themselves. */
import type { RegionId } from "../../base/ids.ts";
import { UNDECIDED } from "../../mvcc/command/rollback.ts";
import type { Evaluation } from "../../mvcc/evaluation.ts";
import { protectionLog } from "../../protocol/protections.ts";
import { readIndexNotReady, type RegionError } from "../../region/errors.ts";
import type { SchedulerTurn } from "./turn.ts";

/** All clients repeat a call after this error, and then find the outcome of the transaction. */
export const undecided = (region: RegionId): RegionError => readIndexNotReady(region, UNDECIDED);

export function protectClient(
  turn: SchedulerTurn,
  { protection, unfinished }: Evaluation<unknown>,
): void {
  if (protection !== undefined) turn.effects.push(protectionLog(protection));
  if (unfinished === undefined) return;
  for (const lock of unfinished) turn.effects.push({ type: "finish_commit", lock });
}
