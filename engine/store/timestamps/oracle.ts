/**
 * Rejects timestamps ahead of the oracle. One such request could otherwise move `max_ts`, a lock or
 * a commit into the future. A timestamp beyond the last TSO response, the time since and the
 * allowed drift gets a retryable error while the store asks PD. It is rejected if a response to a
 * later request has still not reached it.
 */
import { MAX_TIMESTAMP, physicalOf, type Timestamp } from "../../base/timestamp.ts";
import { type MvccCall, maxTsOf } from "../../mvcc/calls.ts";
import { TsoRequest, type TsoResponse } from "../../protocol/gen/pdpb.ts";
import { invalidMaxTs, readIndexNotReady, type RegionError } from "../../region/errors.ts";
import type { Replica } from "../../region/replica.ts";
import { header } from "../pd/header.ts";
import type { Purpose } from "../pd/state.ts";
import { callPdOnce, isPdCallPending } from "../pd/calls.ts";
import { newestTimestampOf } from "../../mvcc/timestamps.ts";
import type { TimestampsTurn } from "./turn.ts";
import type { Oracle } from "./state.ts";

/** Bounds on the number and age of unverified timestamps. */
const MAX_UNVERIFIED = 64;
const UNVERIFIED_MS = 10_000;
/** Corresponds to the year 3084. */
const IMPOSSIBLE_TS = (1n << 63n) as Timestamp;

/** Samples the oracle every `syncMs`, and at every tick until the first response. */
export function tickOracle(turn: TimestampsTurn): void {
  const { oracle } = turn.timestamps;
  const now = turn.now.monotonicMs;
  const { syncMs } = turn.settings.maxTs;
  const latest = Math.max(oracle.askedAt, oracle.sample?.askedAt ?? Number.NEGATIVE_INFINITY);
  if (oracle.sample === undefined || now - latest >= syncMs) requestSample(turn);
}

function requestSample(turn: TimestampsTurn): void {
  if (turn.pd.registration.type !== "joined") return;
  if (isPdCallPending(turn, { type: "oracle" })) return;
  setOracle(turn, { askedAt: turn.now.monotonicMs });
  requestTimestamp(turn, { type: "oracle" });
}

/** Asks for a new timestamp, unless one is asked for already for the same purpose. */
export function requestTimestamp(turn: TimestampsTurn, purpose: Purpose): void {
  const request = TsoRequest.make({ header: header(turn), count: 1 });
  callPdOnce(turn, purpose, { method: "Tso", request });
}

/** Records any TSO response, whose request was sent at `askedAt`. */
export function recordTso(turn: TimestampsTurn, askedAt: number, { timestamp }: TsoResponse): void {
  const { sample } = turn.timestamps.oracle;
  if (timestamp === undefined || (sample !== undefined && sample.askedAt > askedAt)) return;
  setOracle(turn, { sample: { ms: timestamp.physical, askedAt } });
}

/** The error for a request with a timestamp ahead of the oracle, if it has one. */
export function checkTimestamp(
  turn: TimestampsTurn,
  replica: Replica,
  call: MvccCall,
): RegionError | undefined {
  const ts = newestTimestampOf(call);
  if (isPlausible(turn, ts)) return undefined;
  const { action } = turn.settings.maxTs;
  const limit = limitMs(turn);
  if (ts < IMPOSSIBLE_TS && !isConfirmed(turn, ts)) {
    verifyLater(turn, ts);
    return readIndexNotReady(
      replica.region.id,
      `checking with PD whether it has issued timestamp ${ts}`,
    );
  }
  const error = invalidMaxTs(ts, limit);
  turn.effects.push({
    type: "log",
    level: "error",
    message: "invalid max_ts update",
    fields: { method: call.method, attempted: String(ts), limit_ms: limit },
  });
  if (action === "panic" && ts === maxTsOf(call))
    turn.effects.push({ type: "stop", reason: error.message });
  return action === "log" && ts < IMPOSSIBLE_TS ? undefined : error;
}

/** True if the oracle may have issued `ts`. */
export function isPlausible(turn: TimestampsTurn, ts: Timestamp): boolean {
  if (ts <= turn.timestamps.concurrency.maxTs || ts === MAX_TIMESTAMP) return true;
  return physicalOf(ts) <= limitMs(turn);
}

/** Records `ts` as unverified and samples the oracle. */
export function verifyLater(turn: TimestampsTurn, ts: Timestamp): void {
  const now = turn.now.monotonicMs;
  const { unverified } = turn.timestamps.oracle;
  if (!unverified.some((known) => known.ts === ts)) {
    const fresh = unverified.filter(({ since }) => now - since < UNVERIFIED_MS);
    setOracle(turn, { unverified: [...fresh, { ts, since: now }].slice(-MAX_UNVERIFIED) });
  }
  requestSample(turn);
}

/** The oracle's estimated physical time plus the allowed drift; -1 before the first sample. */
function limitMs({ timestamps, now, settings }: TimestampsTurn): number {
  const { sample } = timestamps.oracle;
  if (sample === undefined) return -1;
  return sample.ms + Math.ceil(now.monotonicMs - sample.askedAt) + settings.maxTs.driftMs;
}

/** True if the latest sample was requested after `ts` was first seen. */
function isConfirmed({ timestamps }: TimestampsTurn, ts: Timestamp): boolean {
  const { sample, unverified } = timestamps.oracle;
  const known = unverified.find((other) => other.ts === ts);
  return sample !== undefined && known !== undefined && sample.askedAt >= known.since;
}

function setOracle(turn: TimestampsTurn, part: Partial<Oracle>): void {
  turn.timestamps.oracle = { ...turn.timestamps.oracle, ...part };
}

/** True if the oracle has reached `ts`, going by its last response and the time since. */
export function isPast(turn: TimestampsTurn, ts: Timestamp): boolean {
  const { sample } = turn.timestamps.oracle;
  return (
    sample !== undefined && physicalOf(ts) <= sample.ms + turn.now.monotonicMs - sample.askedAt
  );
}
