/** Answers calls with errors. */
import { describeStop } from "../../storage/disk.ts";
import type { Ticket } from "../../base/ids.ts";
import { NotLeader } from "../../protocol/gen/errorpb.ts";
import type { TikvCall } from "../../protocol/services.ts";
import { diskFull, type RegionError, regionErrorReply, serverIsBusy } from "../../region/errors.ts";
import { reply } from "../../region/turn.ts";
import type { AdmissionTurn } from "./turn.ts";
import type { Uses } from "../context.ts";
import type { DiskTurn } from "../disk/turn.ts";

/** Answers the call with a region error. */
export const answerError = (
  turn: AdmissionTurn,
  ticket: Ticket,
  call: TikvCall,
  error: RegionError,
): void => reply(turn, ticket, regionErrorReply(call.method, error));

/** Ends the call with a gRPC status. */
export function refuse(turn: AdmissionTurn, ticket: Ticket, code: number, message: string): void {
  turn.effects.push({ type: "refuse", ticket, code, message });
}

/** Clients stay with a store that is only busy or full, so the error also has `NotLeader`. */
export function diskFailureError(turn: Uses<DiskTurn>): RegionError {
  const error =
    turn.disk.failure?.reason === "no_space"
      ? diskFull(turn.store, `no space for ${turn.disk.failure.file}`)
      : serverIsBusy(
          describeStop(turn.disk.failure?.reason ?? "io_error", turn.disk.failure?.file ?? "start"),
          1000,
        );
  return { ...error, notLeader: NotLeader.make() };
}
