/** Admits `RawCoprocessor` calls. The driver runs the plugin, which uses ordinary raw requests. */
import type { Ticket } from "../../base/ids.ts";
import { RawCoprocessorResponse } from "../../protocol/gen/kvrpcpb.ts";
import type { TikvCall } from "../../protocol/services.ts";
import { strayRange } from "../../raw/request.ts";
import { keyNotInRegion } from "../../region/errors.ts";
import { reply } from "../../region/turn.ts";
import { admit } from "./checks.ts";
import { answerError } from "./errors.ts";
import { storedKey, wireKey } from "../../raw/keys.ts";
import type { AdmissionTurn } from "./turn.ts";

export function onRawCoprocessor(
  turn: AdmissionTurn,
  ticket: Ticket,
  call: Extract<TikvCall, { readonly method: "RawCoprocessor" }>,
): void {
  const { method, request } = call;
  if (turn.storeConfig.plugins?.includes(request.coprName) !== true) {
    const error = `coprocessor plugin ${request.coprName} is not found`;
    return reply(turn, ticket, { method, response: RawCoprocessorResponse.make({ error }) });
  }
  const region = admit(turn, ticket, call, request.context, true)?.region;
  if (region === undefined) return;
  const { raw } = turn.regionConfig;
  for (const { startKey, endKey } of request.ranges) {
    const stray = strayRange(storedKey(raw, startKey), storedKey(raw, endKey), {
      start: region.startKey,
      end: region.endKey,
    });
    if (stray !== undefined)
      return answerError(turn, ticket, call, keyNotInRegion(wireKey(raw, stray), region));
  }
  turn.effects.push({ type: "run_plugin", ticket, request });
}
