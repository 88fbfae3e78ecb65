/** A raw get needs no task or snapshot, unless it has to wait for the disk. */
import type { Ticket } from "../../base/ids.ts";
import type { TikvReply } from "../../protocol/services.ts";
import { answerRead, type RawRead } from "../../raw/request.ts";
import { regionErrorReply, regionNotFound } from "../../region/errors.ts";
import type { Replica } from "../../region/replica.ts";
import { tryRead } from "../../region/try-read.ts";
import { stackView } from "../../storage/lsm/reading/view.ts";
import { ENTRY_WORK, ReadBudget } from "../../storage/read-budget.ts";
import type { ReadsTurn } from "./turn.ts";
import { rawSeconds } from "../timestamps/raw-clock.ts";

/** Undefined if a block is missing. It has been requested for `ticket` then. */
export function getNow(
  turn: ReadsTurn,
  { region }: Replica,
  ticket: Ticket,
  call: Extract<RawRead, { readonly method: "RawGet" }>,
): TikvReply | undefined {
  const { work } = turn;
  const budget = new ReadBudget(work.config.sliceWork);
  const stack = turn.data.current();
  const mode = turn.regionConfig.raw;
  const nowSeconds = rawSeconds(turn);
  const bounds = { start: region.startKey, end: region.endKey };
  const read = tryRead(turn, "read", ticket, (view) =>
    answerRead(
      call,
      { data: stackView(stack, view, budget), records: stackView(stack, view), mode, nowSeconds },
      bounds,
    ),
  );
  work.newReads += Math.max(budget.used, ENTRY_WORK);
  if (read.type === "corrupt") return regionErrorReply(call.method, regionNotFound(region.id));
  return read.type === "value" ? read.value : undefined;
}
