/**
 * The errors that the protocol has no field or status for, by the texts of Rutile, TiKV, PD and
 * gRPC. No other file of the client decides anything by the text of an error.
 */
import type { Key } from "../../../engine/base/bytes.ts";
import { API_MISMATCH } from "../../../engine/base/keyspace.ts";
import { NEEDS_LEVEL } from "../../../engine/mvcc/expiry.ts";
import { DENIED } from "../../../engine/protocol/status.ts";
import { STOPPING } from "../../../engine/service/rpc.ts";
import { ClientError } from "../errors.ts";

/** How a transport's message begins if the request never left the process. */
export const ENCODING_FAILED = "cannot encode the request";

type Test = (text: string) => boolean;

export const isEncodingFailure: Test = (text) => text.startsWith(ENCODING_FAILED);
/** Tells a size limit from overload, which has the same status. */
export const isSizeLimit: Test = (text) =>
  /too large|bytes, the limit is|larger than max/.test(text);
export const isPermissionDenied: Test = (text) => text.startsWith(DENIED);

// The texts of stores.
export const isStarting: Test = (text) => text === "the store is starting";
export const isStopping: Test = (text) => text === STOPPING;
export const isApiMismatch: Test = (text) => text.includes(API_MISMATCH);
/** TiKV's refusal of a transactional call under `storage.enable-ttl`. */
export const isTikvWithTtl: Test = (text) => /ApiVersionNotMatched.*V1ttl/.test(text);
export const isUnissuedTimestamp: Test = (text) => text.includes("invalid max_ts update");
export const isInFlashback: Test = (text) => text.includes("in flashback progress");
export const isBelowSafePoint: Test = (text) => text.startsWith("GC life time is shorter");
export const lacksLevelForExpiry: Test = (text) => text.includes(NEEDS_LEVEL);
export const lacksLevelForFeed: Test = (text) => text.includes("needs feature level");
/** A new transaction would be aborted in the same way. */
export const isFinalAbort: Test = (text) =>
  /^(?:damaged record|invalid request)/.test(text) || isPermissionDenied(text);

/** The key, with its keyspace's prefix, whose pessimistic lock a prewrite did not find. */
export function keyOfLostLock(text: string): Key | undefined {
  const digits = /^PessimisticLockNotFound .* key: ([\da-f]+),/i.exec(text)?.[1];
  const key = digits?.replaceAll(/../g, (byte) => String.fromCharCode(Number.parseInt(byte, 16)));
  return key as Key | undefined;
}

/**
 * Only the relay of `rutile chaos` sends this, with the status of a lost connection. It would fail
 * every repeat of the call, so the client need not wait for its timeout.
 */
export const OUTAGE_OUTLASTS_CALL =
  "the connection to the store was lost until the call's timeout (a fault of rutile chaos)";
export const outlastsCall: Test = (text) => text === OUTAGE_OUTLASTS_CALL;

// The texts of PD.
export const isNotPdLeader: Test = (text) => /not? leader/.test(text);
/** Stores have their own text for it. */
export const isClusterMismatch: Test = (text) =>
  /mismatch cluster id|the request is for cluster \d/.test(text);
export const isUnknownStore: Test = (text) => /invalid store ID \d+, not found/.test(text);
export const BARRIER_TOO_OLD = "BehindTxnSafePoint";
export const isBarrierTooOld: Test = (text) => text.includes(BARRIER_TOO_OLD);
export const isTooFarAhead: Test = (text) => text.includes("hours ahead");

// The client's own texts.
export const namesOtherCluster: Test = (text) => /belongs to cluster \d/.test(text);

/** How the message of a timeout begins. */
export function timedOutAfter(elapsedMs: number): string {
  const ms = Math.round(elapsedMs);
  return `timed out after ${ms < 1000 ? `${ms} ms` : `${(ms / 1000).toFixed(1)} s`}`;
}

export const causeOfTimeout = (text: string): string =>
  text.replace(/^timed out after [^:]*: /, "");

/** If one step of a call has timed out, its error gets the time of the whole call. */
export function withWholeTime(error: unknown, elapsedMs: number): unknown {
  if (error instanceof ClientError && error.reason === "timeout")
    error.message = error.message.replace(/^timed out after [^:]*/, timedOutAfter(elapsedMs));
  return error;
}
