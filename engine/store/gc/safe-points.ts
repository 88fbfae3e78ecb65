/** Polls PD for the transaction safe point and the GC safe point. */
import { maxTimestamp, Timestamp } from "../../base/timestamp.ts";
import { GetGCStateRequest, type GetGCStateResponse } from "../../protocol/gen/pdpb.ts";
import { header } from "../header.ts";
import { stepDisk } from "../disk.ts";
import { callPd, isPdCallPending } from "../pd-calls.ts";
import type { StoreTurn } from "../turn.ts";
import { startGcRound } from "./worker.ts";

/** Polls every `pollMs`, and at every tick until the first response. */
export function pollSafePoints(turn: StoreTurn): void {
  const { pollMs } = turn.before.config.collection;
  const now = turn.now.monotonicMs;
  if (turn.safePoint !== undefined && now - turn.gc.polledAt < pollMs) return;
  if (isPdCallPending(turn, { type: "safe_points" })) return;
  turn.gc = { ...turn.gc, polledAt: now };
  const request = GetGCStateRequest.make({ header: header(turn), excludeGcBarriers: true });
  callPd(turn, { type: "safe_points" }, { method: "GetGCState", request });
}

export function onSafePoints(turn: StoreTurn, { header: head, gcState }: GetGCStateResponse): void {
  if (head?.error !== undefined || gcState === undefined) return;
  const known = turn.safePoint ?? (0n as Timestamp);
  turn.safePoint = maxTimestamp(known, Timestamp(gcState.txnSafePoint));
  const gcSafePoint = Timestamp(gcState.gcSafePoint);
  // PD keeps it at or below the transaction safe point; the store checks that again.
  if (gcSafePoint <= turn.gc.safePoint || gcSafePoint > turn.safePoint) return;
  turn.gc = { ...turn.gc, safePoint: gcSafePoint };
  if (turn.before.config.collection.inCompactions) {
    const filter = { type: "garbage", safePoint: gcSafePoint } as const;
    stepDisk(turn, { type: "filter", cf: "write", filter });
  }
  if (turn.gc.round === undefined) startGcRound(turn);
}
