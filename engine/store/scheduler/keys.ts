/** What is asked of the keys that a transactional call names, before anything is made of it. */
import type { Ticket } from "../../base/ids.ts";
import {
  type Footprint,
  footprintOf,
  type MvccCall,
  type MvccWrite,
  refuseCall,
} from "../../mvcc/calls.ts";
import type { TikvReply } from "../../protocol/services.ts";
import { containsKey } from "../../region/descriptor.ts";
import { keyNotInRegion } from "../../region/errors.ts";
import type { Replica } from "../../region/replica.ts";
import { answerError } from "../admission.ts";
import type { StoreTurn } from "../turn.ts";

/** Whether the call's keys lie in the region; it is answered where not. */
export function isInside(
  turn: StoreTurn,
  { region }: Replica,
  ticket: Ticket,
  call: MvccCall,
  footprint: Footprint = footprintOf(call),
): boolean {
  if (footprint.type === "range") return true;
  const stray = footprint.keys.find((key) => !containsKey(region, key));
  if (stray === undefined) return true;
  answerError(turn, ticket, call, keyNotInRegion(stray, region));
  return false;
}

/** The answer to a call that would lock a key above the limit. As in TiKV, its encoding counts. */
export function keyTooLong(
  turn: StoreTurn,
  call: MvccWrite,
  footprint: Footprint,
): TikvReply | undefined {
  const { method } = call;
  const locks = method === "KvPrewrite" || method === "KvPessimisticLock" || method === "KvFlush";
  if (!locks || footprint.type !== "keys") return undefined;
  const { maxKeyBytes } = turn.config;
  const key = footprint.keys.find(({ length }) => length > maxKeyBytes);
  if (key === undefined) return undefined;
  const detail = `max key size exceeded, size: ${key.length}, limit: ${maxKeyBytes}`;
  return refuseCall(method, { type: "invalid_request", detail });
}
