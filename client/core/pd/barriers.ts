/**
 * GC barriers, which keep the safe point at or below a timestamp. PD 8.5 has service safe points in
 * their place. TiDB's collector obeys those, but a program that sets the safe point itself need
 * not, and TiKV serves reads below it. So a reader of TiKV also calls `requireKept`.
 */
import { type Key, keyToBytes } from "../../../engine/base/bytes.ts";
import {
  DeleteGCBarrierRequest,
  ErrorType,
  SetGCBarrierRequest,
  UpdateServiceGCSafePointRequest,
} from "../../../engine/protocol/gen/pdpb.ts";
import { UNIMPLEMENTED } from "../../../engine/protocol/status.ts";
import type { Backoff } from "../calls/backoff.ts";
import { BARRIER_TOO_OLD } from "../calls/error-texts.ts";
import { ClientError } from "../errors.ts";
import type { Attempt, Placement } from "./placement.ts";

export interface Barrier {
  readonly id: string;
  readonly timestamp: bigint;
  readonly ttlSeconds: number;
}

/** One attempt. If the safe point has passed the timestamp, the problem is `isBarrierTooOld`. */
export async function setBarrier(
  placement: Placement,
  backoff: Backoff,
  barrier: Barrier,
): Promise<Attempt<unknown>> {
  const fields = {
    barrierId: barrier.id,
    barrierTs: barrier.timestamp,
    ttlSeconds: BigInt(barrier.ttlSeconds),
    keyspaceScope: await placement.gcScope(backoff),
  };
  const attempt = await placement.attempt(backoff, "SetGCBarrier", (header) => ({
    method: "SetGCBarrier",
    request: SetGCBarrierRequest.make({ header, ...fields }),
  }));
  return isUnknownCall(attempt) ? setServiceSafePoint(placement, backoff, barrier) : attempt;
}

/** One attempt. */
export async function deleteBarrier(
  placement: Placement,
  backoff: Backoff,
  id: string,
): Promise<Attempt<unknown>> {
  const fields = { barrierId: id, keyspaceScope: await placement.gcScope(backoff) };
  const attempt = await placement.attempt(backoff, "DeleteGCBarrier", (header) => ({
    method: "DeleteGCBarrier",
    request: DeleteGCBarrierRequest.make({ header, ...fields }),
  }));
  const expired = { id, timestamp: 0n, ttlSeconds: 0 };
  return isUnknownCall(attempt) ? setServiceSafePoint(placement, backoff, expired) : attempt;
}

/** Call it after a read at `timestamp`, because the safe point moves. */
export async function requireKept(
  placement: Placement,
  backoff: Backoff,
  timestamp: bigint,
): Promise<void> {
  const { transaction } = await placement.safePoints(backoff);
  if (timestamp >= transaction) return;
  const text = `timestamp ${timestamp} is below the GC safe point ${transaction}`;
  throw new ClientError("expired", text);
}

const isUnknownCall = (attempt: Attempt<unknown>): boolean =>
  !attempt.ok && attempt.code === UNIMPLEMENTED;

/** PD ignores a point below the least of the others, and only its reply shows that. */
async function setServiceSafePoint(
  placement: Placement,
  backoff: Backoff,
  { id, timestamp, ttlSeconds }: Barrier,
): Promise<Attempt<unknown>> {
  const fields = {
    serviceId: keyToBytes(id as Key),
    safePoint: timestamp,
    ttl: BigInt(ttlSeconds),
  };
  const attempt = await placement.attempt(backoff, "UpdateServiceGCSafePoint", (header) => ({
    method: "UpdateServiceGCSafePoint",
    request: UpdateServiceGCSafePointRequest.make({ header, ...fields }),
  }));
  if (!attempt.ok || ttlSeconds === 0 || attempt.response.minSafePoint <= timestamp) return attempt;
  const problem = `${BARRIER_TOO_OLD}: timestamp ${timestamp} is below the GC safe point ${attempt.response.minSafePoint}`;
  return { ok: false, problem, code: 0, type: ErrorType.UNKNOWN };
}
