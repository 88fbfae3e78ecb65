/** Lets other subsystems share the work budgets of a step with reads. */
import { isWaiting } from "../../region/try-read.ts";
import type { ReadsTurn } from "./turn.ts";
import { assert } from "../../base/assert.ts";
import { Ticket } from "../../base/ids.ts";

export function chargeWork(
  { work }: ReadsTurn,
  account: "writes" | "resumedReads",
  used: number,
): void {
  assert(used >= 0, "work is never refunded");
  work[account] += used;
}

/** The write is evaluated again in a later step. */
export function suspendWrite({ work }: ReadsTurn, ticket: Ticket): void {
  work.suspendedWrites.push(ticket);
}

/** The writes that continue in this step. They get a budget of their own. */
export function takeSuspendedWrites(turn: ReadsTurn): readonly Ticket[] {
  const { work } = turn;
  const { writes } = turn.readPool;
  if (!work.resumes || writes.length === 0) return [];
  const awaitsDisk = (ticket: Ticket): boolean => isWaiting(turn, "write", ticket);
  turn.readPool = { ...turn.readPool, writes: writes.filter(awaitsDisk) };
  work.writeLimit = work.writes + work.config.stepWork;
  return writes.filter((ticket) => !awaitsDisk(ticket));
}
