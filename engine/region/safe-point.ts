/**
 * Reads below the safe point are refused, and so are new locks of transactions that began below it:
 * what said that they were over may have been collected with everything else.
 *
 * A store never holds data that were collected at a point beyond the one it knows. It collects at
 * what it knows itself; snapshots bring their maker's point along; and a store that has just been
 * started knows none, and serves none of these calls, until the placement driver has told it.
 */
import { mergeSafePoints } from "../base/keyspace.ts";
import type { Timestamp } from "../base/timestamp.ts";
import { maxTimestamp } from "../base/timestamp.ts";
import { type MvccCall, oldestOf, refuseCall } from "../mvcc/calls.ts";
import type { TikvReply } from "../protocol/services.ts";
import { readIndexNotReady, regionErrorReply } from "./errors.ts";
import type { Owns, Turn } from "./turn.ts";
import { APIVersion } from "../protocol/gen/kvrpcpb.ts";

/** Data have come in that were collected at `safePoint`, or at one that is not known. */
export function learnSafePoint(turn: Owns<"safePoint">, safePoint: Timestamp | undefined): void {
  if (safePoint === undefined || turn.safePoint === undefined) turn.safePoint = undefined;
  else turn.safePoint = maxTimestamp(turn.safePoint, safePoint);
}

/** PD has reported `safePoint`. Returns the store's, which is known from now on. */
export function advanceSafePoint(turn: Owns<"safePoint">, safePoint: Timestamp): Timestamp {
  return (turn.safePoint = maxTimestamp(turn.safePoint ?? safePoint, safePoint));
}

export function advanceKeyspaceSafePoints(
  turn: Owns<"keyspaceSafePoints">,
  points: Iterable<readonly [number, Timestamp]>,
): void {
  turn.keyspaceSafePoints = mergeSafePoints(turn.keyspaceSafePoints, points);
}

/** The answer to `call` where it comes too late for this store's data, or too early to know. */
export function tooOld(turn: Turn, region: number, call: MvccCall): TikvReply | undefined {
  const startTs = oldestOf(call);
  if (startTs === undefined) return undefined;
  const safePoint = safePointFor(turn, call);
  if (safePoint === undefined) {
    return regionErrorReply(
      call.method,
      readIndexNotReady(region, "the store has not received the GC safe point from PD yet"),
    );
  }
  if (startTs >= safePoint) return undefined;
  return refuseCall(call.method, { type: "too_old", startTs, safePoint });
}

/** Admission has put the keyspace of the keys into the context. */
export function safePointFor(
  { safePoint, keyspaceSafePoints }: Turn,
  call: MvccCall,
): Timestamp | undefined {
  if (keyspaceSafePoints.size === 0 || safePoint === undefined) return safePoint;
  const { context } = call.request;
  if (context?.apiVersion !== APIVersion.V2 || context.keyspace?.case !== "keyspaceId")
    return safePoint;
  return keyspaceSafePoints.get(context.keyspace.value) ?? safePoint;
}
