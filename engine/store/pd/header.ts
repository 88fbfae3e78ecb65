/** The header of requests to PD. */
import { RequestHeader } from "../../protocol/gen/pdpb.ts";
import type { PdTurn } from "./turn.ts";

/** The cluster id is 0 until it is known. */
export function header(turn: PdTurn): RequestHeader {
  const { identity } = turn;
  const { registration } = turn.pd;
  const discovered = registration.type === "get_store_id" ? registration.cluster : 0n;
  return RequestHeader.make({ clusterId: identity?.cluster ?? discovered });
}
