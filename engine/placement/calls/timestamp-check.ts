/**
 * Refuses safe points, barriers and resolved timestamps that are ahead of the oracle. A safe point
 * never moves back, so one in the future would stop all transactions until that time.
 */
import { composeTimestamp } from "../../base/timestamp.ts";
import type { PdMethods } from "../../protocol/gen/pdpb.ts";
import type { PlacementCall } from "../types.ts";
import { type Answer, type CallContext, failure, LATER } from "../answer.ts";

/** Undefined if the call may proceed. */
export function checkTimestamp(context: CallContext, call: PlacementCall): Answer | undefined {
  const given = timestampOf(call);
  if (given === undefined) return undefined;
  const { catalog, leadership } = context;
  const { physical, logical, limit } = leadership.oracle.allocator;
  // Until a window covers it, the time of a new or advanced oracle does not bind its successors.
  if (physical >= limit) {
    return given < composeTimestamp(catalog.windowEnd, 0) ? undefined : LATER;
  }
  const next = composeTimestamp(physical, logical) + 1n;
  if (given <= next) return undefined;
  const message = `timestamp ${given} is ahead of the timestamp oracle (${next}): derive it from a timestamp of this cluster, not from a local clock`;
  return failure(catalog, call.method as keyof PdMethods, "invalid_value", message);
}

function timestampOf({ method, request }: PlacementCall): bigint | undefined {
  switch (method) {
    case "UpdateGCSafePoint":
    case "UpdateGCSafePointV2":
      return request.safePoint;
    case "UpdateServiceGCSafePoint":
    case "UpdateServiceSafePointV2":
      // Clients remove a service safe point with no TTL and the largest timestamp.
      return request.ttl > 0n ? request.safePoint : undefined;
    case "AdvanceGCSafePoint":
    case "AdvanceTxnSafePoint":
      return request.target;
    case "SetGCBarrier":
    case "SetGlobalGCBarrier":
      return request.barrierTs;
    case "ReportMinResolvedTS":
      return request.minResolvedTs;
    default:
      return undefined;
  }
}
