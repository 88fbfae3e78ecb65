/** Turns the answer of a call's handler into an effect, a proposal or a job. */
import { unreachable } from "../base/assert.ts";
import type { Ticket } from "../base/ids.ts";
import type { Answer } from "./answer.ts";
import { noteClientGc } from "./calls/client-gc.ts";
import { checkQuotas } from "./quotas.ts";
import { startBulkJob } from "./schedule/jobs/bulk-jobs.ts";
import { startSplitJob } from "./schedule/jobs/split-jobs.ts";
import { type Turn, withContext } from "./turn.ts";
import type { PlacementCall } from "./types.ts";

/**
 * Ends the call `ticket` as `answer` says, or proposes what it asks for. False where it has to
 * wait.
 */
export function deliver(turn: Turn, ticket: Ticket, call: PlacementCall, answer: Answer): boolean {
  switch (answer.type) {
    case "reply":
      turn.effects.push({ type: "reply", ticket, reply: answer.reply });
      return true;
    case "refuse":
      turn.effects.push({ type: "refuse", ticket, code: answer.code, message: answer.message });
      return true;
    case "propose": {
      const instead = checkQuotas(turn, call, answer.command);
      if (instead !== undefined) return deliver(turn, ticket, call, instead);
      noteClientGc(turn, call, answer.command);
      turn.proposals.push({ command: answer.command, purpose: { type: "call", ticket, call } });
      return true;
    }
    case "split":
      withContext(turn, (context) => startSplitJob(context, ticket, answer.request));
      return true;
    case "bulk":
      withContext(turn, (context) => startBulkJob(context, ticket, answer.request));
      return true;
    case "later":
      return false;
    default:
      return unreachable(answer);
  }
}
