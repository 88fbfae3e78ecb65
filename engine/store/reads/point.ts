/** A raw get needs no task or snapshot, unless it has to wait for the disk. */
import type { Ticket } from "../../base/ids.ts";
import type { TikvReply } from "../../protocol/services.ts";
import { answerRead, type RawRead } from "../../raw/request.ts";
import { isSound } from "../../region/damage.ts";
import { regionErrorReply, regionNotFound } from "../../region/errors.ts";
import type { Replica } from "../../region/replica.ts";
import { stackView } from "../../storage/lsm/reading/view.ts";
import { ENTRY_WORK, ReadBudget } from "../../storage/read-budget.ts";
import type { ReadsTurn } from "./turn.ts";

/** Undefined if a block is missing. It has been requested for `ticket` then. */
export function getNow(
  turn: ReadsTurn,
  { region }: Replica,
  ticket: Ticket,
  call: Extract<RawRead, { readonly method: "RawGet" }>,
): TikvReply | undefined {
  const { tables, work } = turn;
  const budget = new ReadBudget(work.config.sliceWork);
  const view = {
    data: stackView(turn.data.current(), tables, budget),
    mode: turn.config.raw,
    nowSeconds: Math.floor(turn.now.wallMs / 1000),
  };
  const bounds = { start: region.startKey, end: region.endKey };
  const answer = tables.reads.attempt("read", ticket, () => answerRead(call, view, bounds));
  work.newReads += Math.max(budget.used, ENTRY_WORK);
  if (isSound(turn)) return answer;
  tables.reads.release("read", ticket);
  return regionErrorReply(call.method, regionNotFound(region.id));
}
