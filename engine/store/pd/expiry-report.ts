/**
 * Tells PD that the cluster has values that expire, once a write or the GC worker has met one. PD
 * keeps that in the store's record, and only then lets its oracle lag behind the wall clock
 * (`placement/clock.ts`).
 */
import { isExpiringOp } from "../../mvcc/expiry.ts";
import type { Mutation } from "../../protocol/gen/kvrpcpb.ts";
import { PutStoreRequest, type PutStoreResponse } from "../../protocol/gen/pdpb.ts";
import { callPdOnce } from "./calls.ts";
import { header } from "./header.ts";
import { describeStore } from "./registration.ts";
import type { PdTurn } from "./turn.ts";

const hasSeenExpiry = ({ pd: { registration } }: PdTurn): boolean =>
  registration.type === "joined" && registration.expiry !== undefined;

export function noteMutations(turn: PdTurn, mutations: readonly Mutation[]): void {
  if (!hasSeenExpiry(turn) && mutations.some(({ op }) => isExpiringOp(op))) noteExpiry(turn);
}

export function noteExpiry(turn: PdTurn): void {
  if (turn.pd.registration.type !== "joined" || hasSeenExpiry(turn)) return;
  turn.pd.registration = { type: "joined", expiry: "seen" };
  reportExpiry(turn);
}

export const hasExpiryToReport = ({ pd }: Pick<PdTurn, "pd">): boolean =>
  pd.registration.type === "joined" && pd.registration.expiry === "seen";

/** Runs at every tick, until PD has accepted the report. */
export function reportExpiry(turn: PdTurn): void {
  if (!hasExpiryToReport(turn)) return;
  const store = { ...describeStore(turn), hasExpiry: true };
  const request = PutStoreRequest.make({ header: header(turn), store });
  callPdOnce(turn, { type: "expiry_report" }, { method: "PutStore", request });
}

export function onExpiryReported(turn: PdTurn, response: PutStoreResponse): void {
  if (hasSeenExpiry(turn) && response.header?.error === undefined)
    turn.pd.registration = { type: "joined", expiry: "reported" };
}
