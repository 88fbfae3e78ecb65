/** Calls for timestamps. The caller has made sure that this member alone leads now. */
import { GetMinTSResponse, Timestamp, TsoResponse } from "../../protocol/gen/pdpb.ts";
import type {
  SetExternalTimestampRequest,
  SyncMaxTSRequest,
  TsoRequest,
} from "../../protocol/gen/pdpb.ts";
import { INVALID_ARGUMENT } from "../../protocol/status.ts";
import { composeTimestamp } from "../../base/timestamp.ts";
import { failure, header, LATER, propose, refuse, reply } from "../answer.ts";
import type { Answer, CallContext } from "../answer.ts";
import { withOracle } from "../leadership.ts";
import { LOGICAL_END } from "../oracle/allocator.ts";
import { advanceTo, grant } from "../oracle/oracle.ts";
import { believed } from "../oracle/time-estimate.ts";

/** PD's default `max-gap-reset-ts`. The oracle cannot be moved back. */
const MAX_ADVANCE_MS = 24 * 3_600_000;

/** Grants `request.count` timestamps; the answer names the largest. */
export function tso(context: CallContext, request: TsoRequest): Answer {
  const { count, dcLocation } = request;
  if (dcLocation !== "" && dcLocation !== "global")
    return refuse(INVALID_ARGUMENT, 'there are no local timestamps: dc_location must be "global"');
  if (count === 0) return refuse(INVALID_ARGUMENT, "tso count should be positive");
  if (count >= LOGICAL_END) {
    return refuse(INVALID_ARGUMENT, `tso count ${count} is more than a millisecond has`);
  }
  const timestamp = granted(context, count);
  if (timestamp === undefined) return LATER;
  return reply("Tso", TsoResponse.make({ header: header(context.catalog), count, timestamp }));
}

/** There is one oracle, so its next timestamp is the least of all. */
export function getMinTs(context: CallContext): Answer {
  const timestamp = granted(context, 1);
  if (timestamp === undefined) return LATER;
  return reply("GetMinTS", GetMinTSResponse.make({ header: header(context.catalog), timestamp }));
}

/** Moves the oracle past `max_ts`, and answers when that is durable. */
export function syncMaxTs(context: CallContext, request: SyncMaxTSRequest): Answer {
  const { maxTs, allowFarAhead } = request;
  if (maxTs === undefined) return refuse(INVALID_ARGUMENT, "max_ts is missing");
  const { catalog, leadership, now } = context;
  const clockMs = allowFarAhead ? believed(maxTs.physical) : now.wallMs;
  if (maxTs.physical > Math.max(leadership.oracle.allocator.physical, clockMs + MAX_ADVANCE_MS)) {
    return refuse(INVALID_ARGUMENT, "the timestamp is more than 24 hours ahead of PD's clock");
  }
  context.leadership = withOracle(leadership, advanceTo(leadership.oracle, maxTs.physical + 1));
  const maxLocalTs = granted(context, 1);
  if (maxLocalTs === undefined) return LATER;
  return reply("SyncMaxTS", { header: header(catalog), maxLocalTs, syncedDcs: [] });
}

function granted(context: CallContext, count: number): Timestamp | undefined {
  const { leadership } = context;
  const result = grant(leadership.oracle, count);
  if (result === undefined) return undefined;
  context.leadership = withOracle(leadership, result.oracle);
  return Timestamp.make(result.granted);
}

/** What lies in the future is refused: the external timestamp never goes back. */
export function setExternalTimestamp(
  context: CallContext,
  request: SetExternalTimestampRequest,
): Answer {
  const { timestamp } = request;
  const now = granted(context, 1);
  if (now === undefined) return LATER;
  if (timestamp > composeTimestamp(now.physical, now.logical)) {
    const message = "the external timestamp should not be larger than global ts";
    return failure(context.catalog, "SetExternalTimestamp", "invalid_value", message);
  }
  return propose({ type: "set_external_timestamp", timestamp });
}

export const getExternalTimestamp = (context: CallContext): Answer =>
  reply("GetExternalTimestamp", {
    header: header(context.catalog),
    timestamp: context.catalog.externalTimestamp,
  });
