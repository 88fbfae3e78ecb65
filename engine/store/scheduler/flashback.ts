/**
 * Schedules the two flashback commands. The first closes the region before it is evaluated, and the
 * second reopens it after all writes are applied, each with its own log entry. A repeated request
 * continues where the last one ended.
 */
import { assert, unreachable } from "../../base/assert.ts";
import { Timestamp, ZERO_TIMESTAMP } from "../../base/timestamp.ts";
import type { MvccWrite } from "../../mvcc/calls.ts";
import { stageOfFlashback } from "../../mvcc/command/flashback.ts";
import {
  FlashbackToVersionResponse,
  PrepareFlashbackToVersionResponse,
} from "../../protocol/gen/kvrpcpb.ts";
import type { TikvReply } from "../../protocol/services.ts";
import { encodeEntry } from "../../region/command.ts";
import { epochOf } from "../../region/descriptor.ts";
import { propose } from "../../region/drive.ts";
import { flashbackNotPrepared, type RegionError, regionNotFound } from "../../region/errors.ts";
import { isClosedFor } from "../../region/flashback.ts";
import type { Replica } from "../../region/replica.ts";
import type { KvView } from "../../storage/view.ts";
import { confirm, end, endWith } from "./running.ts";
import type { Running } from "./state.ts";
import { type SchedulerTurn, setRunning } from "./turn.ts";

export type FlashbackCall = Extract<
  MvccWrite,
  { readonly method: "KvPrepareFlashbackToVersion" | "KvFlashbackToVersion" }
>;

export const isFlashback = (call: MvccWrite): call is FlashbackCall =>
  call.method === "KvPrepareFlashbackToVersion" || call.method === "KvFlashbackToVersion";

/** The action to take before a request's first chunk. */
export type Admission =
  /** Go on with the chunks. */
  | { readonly type: "passes" }
  | { readonly type: "close_first" }
  | { readonly type: "open_only" }
  /** The flashback is already complete. */
  | { readonly type: "answer"; readonly reply: TikvReply }
  | { readonly type: "refuse"; readonly error: RegionError };

/** `view` must include all committed entries. */
export function admitFlashback(view: KvView, replica: Replica, call: FlashbackCall): Admission {
  const { region } = replica;
  const bounds = { start: region.startKey, end: region.endKey };
  const isClosed = isClosedFor(replica, call.request.startTs);
  const stage = stageOfFlashback(view, call.request, bounds);
  switch (call.method) {
    case "KvPrepareFlashbackToVersion": {
      // A request that comes late must not close the region for a flashback that is over.
      if (stage === "done") return { type: "answer", reply: doneReply(call) };
      return { type: isClosed ? "passes" : "close_first" };
    }
    case "KvFlashbackToVersion":
      if (isClosed && stage === "prepared") return { type: "passes" };
      if (stage === "done") {
        return isClosed ? { type: "open_only" } : { type: "answer", reply: doneReply(call) };
      }
      if (isClosed && stage === "empty") return { type: "open_only" };
      return { type: "refuse", error: flashbackNotPrepared(region.id) };
    default:
      return unreachable(call);
  }
}

/** True if the flashback has succeeded. */
export const isFlashedBack = (call: MvccWrite, response: TikvReply): call is FlashbackCall =>
  call.method === "KvFlashbackToVersion" &&
  response.method === "KvFlashbackToVersion" &&
  response.response.error === "";

function doneReply({ method }: FlashbackCall): TikvReply {
  return method === "KvFlashbackToVersion"
    ? { method, response: FlashbackToVersionResponse.make() }
    : { method, response: PrepareFlashbackToVersionResponse.make() };
}

/** Proposes the entry that closes the region for `call`, or opens it again. */
export function passGate(
  turn: SchedulerTurn,
  running: Running,
  replica: Replica,
  call: FlashbackCall,
  gate: "close" | "open",
): void {
  assert(running.gate === undefined, "a flashback waits for one entry at a time");
  setRunning(turn, { ...running, gate });
  const startTs = gate === "close" ? Timestamp(call.request.startTs) : ZERO_TIMESTAMP;
  const { version } = epochOf(replica.region);
  const data = encodeEntry({ type: "flashback", version, startTs }, turn.wire);
  const caller = { ticket: running.ticket, method: call.method, commands: 0 };
  propose(turn, replica, [{ data, callers: [caller] }]);
}

/** Continues a flashback whose entry has closed the region, or has opened it again. */
export function onGatePassed(turn: SchedulerTurn, running: Running, call: FlashbackCall): void {
  const replica = turn.replicas.get(running.region);
  if (running.gate === "open") end(turn, running, doneReply(call));
  else if (replica === undefined) endWith(turn, running, regionNotFound(running.region));
  else {
    const closed: Running = { ...running, call: readdress(call, replica), gate: undefined };
    setRunning(turn, closed);
    confirm(turn, closed);
  }
}

/** Updates the request's epoch, because closing the region raises its version. */
function readdress<Call extends FlashbackCall>(call: Call, { region }: Replica): Call {
  const context = call.request.context;
  if (context === undefined) return call;
  const { regionEpoch } = region;
  return { ...call, request: { ...call.request, context: { ...context, regionEpoch } } };
}
