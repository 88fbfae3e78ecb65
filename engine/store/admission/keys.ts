/** Validates the keys of a request. */
import type { Ticket } from "../../base/ids.ts";
import { isEmptyRange } from "../../base/range.ts";
import {
  type Footprint,
  footprintOf,
  type MvccCall,
  type MvccWrite,
  refuseCall,
} from "../../mvcc/calls.ts";
import { EMPTY_DELETION } from "../../mvcc/command/delete-range.ts";
import { checkRangePrewrite } from "../../mvcc/command/range-prewrite.ts";
import { expiryProblem } from "../../mvcc/expiry.ts";
import type { TikvReply } from "../../protocol/services.ts";
import { containsKey } from "../../region/descriptor.ts";
import { keyNotInRegion } from "../../region/errors.ts";
import type { Replica } from "../../region/replica.ts";
import { answerError } from "./errors.ts";
import { wireKey } from "../../raw/keys.ts";
import { type RawRead, type RawWrite, strayKey, strayRange } from "../../raw/request.ts";
import type { AdmissionTurn } from "./turn.ts";

/** True if the keys lie in the region. Otherwise answers `KeyNotInRegion`. */
export function isInside(
  turn: AdmissionTurn,
  { region }: Replica,
  ticket: Ticket,
  call: MvccCall,
  footprint: Footprint = footprintOf(call),
): boolean {
  // Scans are cut to the region. A deletion that was cut would report success for keys it left.
  if (footprint.type === "range" && call.method !== "KvDeleteRange") return true;
  const stray =
    footprint.type === "keys"
      ? footprint.keys.find((key) => !containsKey(region, key))
      : strayRange(footprint.range.start, footprint.range.end, {
          start: region.startKey,
          end: region.endKey,
        });
  if (stray === undefined) return true;
  answerError(turn, ticket, call, keyNotInRegion(stray, region));
  return false;
}

/** `isInside` for a raw request. */
export function isRawInside(
  turn: AdmissionTurn,
  { region }: Replica,
  ticket: Ticket,
  call: RawRead | RawWrite,
): boolean {
  const stray = strayKey(call, { start: region.startKey, end: region.endKey });
  if (stray === undefined) return true;
  answerError(turn, ticket, call, keyNotInRegion(wireKey(turn.regionConfig.raw, stray), region));
  return false;
}

/** The greatest `raft-entry-max-size`: half of the largest message between stores. */
export const MAX_ENTRY_BYTES: number = 32 << 20;

/** True if this store's size limits apply. Other calls finish or undo what a store has accepted. */
export const takesNewData = ({ method }: MvccWrite): boolean =>
  method === "KvPrewrite" ||
  method === "KvPessimisticLock" ||
  method === "KvFlush" ||
  method === "KvImport";

/** Refuses what no evaluation could accept. As in TiKV, the encoded length of a key counts. */
export function refuseInvalid(
  turn: AdmissionTurn,
  call: MvccWrite,
  footprint: Footprint,
): TikvReply | undefined {
  const { method } = call;
  if (method === "KvPrewrite" && call.request.txnFileChunks.length > 0) {
    const detail = "file-based transactions (txn_file_chunks) are not supported";
    return refuseCall(method, { type: "invalid_request", detail });
  }
  if (method === "KvDeleteRange") {
    const { startKey: start, endKey: end } = call.request;
    if (isEmptyRange({ start, end }))
      return refuseCall(method, { type: "invalid_request", detail: EMPTY_DELETION });
  }
  const malformed =
    method === "KvPrewrite" && call.request.range && checkRangePrewrite(call.request);
  if (malformed) return refuseCall(method, malformed);
  const locks = method === "KvPrewrite" || method === "KvPessimisticLock" || method === "KvFlush";
  if (!(locks || method === "KvImport") || footprint.type !== "keys") return undefined;
  const { mutations } = call.request;
  const problem = expiryProblem(mutations);
  if (problem !== undefined)
    return refuseCall(method, { type: "invalid_request", detail: problem });
  const { maxKeyBytes } = turn.regionConfig;
  const key = footprint.keys.find(({ length }) => length > maxKeyBytes);
  if (key === undefined) return undefined;
  const detail = `max key size exceeded, size: ${key.length}, limit: ${maxKeyBytes} (the encoded key counts: 9 bytes for every 8)`;
  return refuseCall(method, { type: "invalid_request", detail });
}
