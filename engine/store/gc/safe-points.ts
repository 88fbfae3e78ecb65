/** Polls PD for the transaction safe point and the GC safe point. */
import { maxTimestamp, Timestamp } from "../../base/timestamp.ts";
import {
  GetGCStateRequest,
  type GetGCStateResponse,
  type GCState,
  type GetAllKeyspacesGCStatesResponse,
} from "../../protocol/gen/pdpb.ts";
import { checkedSafePoint } from "../../protocol/collector.ts";
import { beginRecording, collectedAtMost } from "../../region/collected.ts";
import { advanceKeyspaceSafePoints, advanceSafePoint } from "../../region/safe-point.ts";
import { header } from "../pd/header.ts";
import { stepDisk } from "../disk/io.ts";
import { callPd, isPdCallPending } from "../pd/calls.ts";
import { isCatchingUp, periodMs } from "../space/catch-up.ts";
import { afterGrace } from "./grace.ts";
import type { SafePoints } from "./state.ts";
import { startProbes } from "./probes.ts";
import { startGcRound } from "./worker.ts";
import { type KeyspaceSafePoints, mergeSafePoints } from "../../base/keyspace.ts";
import type { GcTurn } from "./turn.ts";
import type { StoreConfig } from "../types.ts";

export const lacksSafePoint = ({ safePoint }: Pick<GcTurn, "safePoint">): boolean =>
  safePoint === undefined;

export const safePointsDueAt = ({ gc }: Pick<GcTurn, "gc">, config: StoreConfig): number =>
  gc.polledAt + config.collection.pollMs;

/** Polls every `pollMs`, and at every tick until the first response. */
export function pollSafePoints(turn: GcTurn): void {
  const pollMs = periodMs(turn, turn.storeConfig.collection.pollMs);
  const now = turn.now.monotonicMs;
  if (turn.safePoint !== undefined && now - turn.gc.polledAt < pollMs) return;
  if (isPdCallPending(turn, { type: "safe_points" })) return;
  turn.gc = { ...turn.gc, polledAt: now };
  if (turn.regionConfig.raw.apiV2 === true) {
    const request = {
      header: header(turn),
      excludeGcBarriers: true,
      excludeGlobalGcBarriers: true,
    };
    callPd(turn, { type: "safe_points" }, { method: "GetAllKeyspacesGCStates", request });
    return;
  }
  const request = GetGCStateRequest.make({ header: header(turn), excludeGcBarriers: true });
  callPd(turn, { type: "safe_points" }, { method: "GetGCState", request });
}

export function onSafePoints(turn: GcTurn, { header: head, gcState }: GetGCStateResponse): void {
  if (head?.error === undefined && gcState !== undefined) onReport(turn, gcState, []);
}

export function onAllSafePoints(turn: GcTurn, { gcStates }: GetAllKeyspacesGCStatesResponse): void {
  const [unified, ...keyspaces] = gcStates;
  if (unified !== undefined) onReport(turn, unified, keyspaces);
}

const transactionOf = (state: GCState): Timestamp => Timestamp(state.txnSafePoint);
const gcOf = (state: GCState): Timestamp =>
  checkedSafePoint(state.gcSafePoint, state.uncheckedFrom);

function onReport(turn: GcTurn, unified: GCState, keyspaces: readonly GCState[]): void {
  const pointsOf = (pointOf: (state: GCState) => Timestamp): KeyspaceSafePoints =>
    new Map(
      keyspaces.flatMap((state) => {
        const id = state.keyspaceScope?.keyspace;
        const point = pointOf(state.isKeyspaceLevelGc ? state : unified);
        return id?.case === "keyspaceId" ? [[id.value, point] as const] : [];
      }),
    );
  const points = afterGrace(turn, {
    transaction: transactionOf(unified),
    gc: gcOf(unified),
    keyspaceTransactions: pointsOf(transactionOf),
    keyspaceGc: pointsOf(gcOf),
  });
  if (points === undefined) return;
  const before = collectedAtMost(turn);
  advance(turn, points);
  beginRecording(turn, before);
}

function advance(turn: GcTurn, points: SafePoints): void {
  advanceKeyspaceSafePoints(turn, points.keyspaceTransactions);
  const keyspaces = mergeSafePoints(turn.gc.keyspaces, points.keyspaceGc);
  const txnSafePoint = advanceSafePoint(turn, points.transaction);
  const gcSafePoint = maxTimestamp(turn.gc.safePoint, points.gc);
  if (gcSafePoint === turn.gc.safePoint && keyspaces === turn.gc.keyspaces) return;
  // PD keeps it at or below the transaction safe point; the store checks that again.
  if (gcSafePoint > txnSafePoint) return;
  turn.gc = { ...turn.gc, safePoint: gcSafePoint, keyspaces };
  if (turn.storeConfig.collection.inCompactions) {
    const filter = { type: "garbage", safePoint: gcSafePoint, keyspaces } as const;
    stepDisk(turn, { type: "filter", cf: "write", filter });
  }
  if (isCatchingUp(turn)) startProbes(turn);
  if (turn.gc.round === undefined) startGcRound(turn);
}
