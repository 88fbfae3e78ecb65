/** What the store does beside a command's writes, for clients that would go wrong by themselves. */
import type { RegionId } from "../../base/ids.ts";
import { UNDECIDED } from "../../mvcc/command/rollback.ts";
import type { Evaluation } from "../../mvcc/evaluation.ts";
import { protectionLog } from "../../protocol/protections.ts";
import { readIndexNotReady, type RegionError } from "../../region/errors.ts";
import type { SchedulerTurn } from "./turn.ts";

/**
 * Returns an error if the command needs the outcome of a commit that is not finished. All clients
 * repeat a call after that error, and then find the outcome.
 */
export function protectClient(
  turn: SchedulerTurn,
  region: RegionId,
  { protection, unfinished, isRefused }: Evaluation<unknown>,
): RegionError | undefined {
  if (protection !== undefined) turn.effects.push(protectionLog(protection));
  if (unfinished === undefined) return undefined;
  turn.effects.push({ type: "finish_commit", lock: unfinished });
  return isRefused === true ? readIndexNotReady(region, UNDECIDED) : undefined;
}
