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
import { header } from "../header.ts";
import type { Purpose } from "../state.ts";
import { callPdOnce, isPdCallPending } from "../pd-calls.ts";
import type { StoreTurn } from "../turn.ts";
import { setParts } from "./parts.ts";
import { newestTimestampOf } from "../../mvcc/timestamps.ts";

export interface Oracle {
  /** The latest TSO response; undefined before the first. */
  readonly sample: TsoSample | undefined;
  /** Monotonic time of the last request. */
  readonly askedAt: number;
  /** Timestamps that await verification, oldest first. */
  readonly unverified: readonly Unverified[];
}

interface TsoSample {
  /** The physical part of the timestamp. */
  readonly ms: number;
  /** Monotonic time at which it was asked for. */
  readonly askedAt: number;
}

interface Unverified {
  readonly ts: Timestamp;
  /** Monotonic time at which it first came. */
  readonly since: number;
}

export const newOracle = (): Oracle => ({
  sample: undefined,
  askedAt: Number.NEGATIVE_INFINITY,
  unverified: [],
});

/** Bounds on the number and age of unverified timestamps. */
const MAX_UNVERIFIED = 64;
const UNVERIFIED_MS = 10_000;
/** Corresponds to the year 3084. */
const IMPOSSIBLE_TS = (1n << 63n) as Timestamp;

/** Samples the oracle every `syncMs`, and at every tick until the first response. */
export function tickOracle(turn: StoreTurn): void {
  const { oracle } = turn.transactions;
  const now = turn.now.monotonicMs;
  const { syncMs } = turn.before.config.maxTs;
  const latest = Math.max(oracle.askedAt, oracle.sample?.askedAt ?? Number.NEGATIVE_INFINITY);
  if (oracle.sample === undefined || now - latest >= syncMs) requestSample(turn);
}

function requestSample(turn: StoreTurn): void {
  if (turn.pd.registration.type !== "joined") return;
  if (isPdCallPending(turn, { type: "oracle" })) return;
  setOracle(turn, { askedAt: turn.now.monotonicMs });
  requestTimestamp(turn, { type: "oracle" });
}

/** Asks for a new timestamp, unless one is asked for already for the same purpose. */
export function requestTimestamp(turn: StoreTurn, purpose: Purpose): void {
  const request = TsoRequest.make({ header: header(turn), count: 1 });
  callPdOnce(turn, purpose, { method: "Tso", request });
}

/** Records any TSO response, whose request was sent at `askedAt`. */
export function recordTso(turn: StoreTurn, askedAt: number, { timestamp }: TsoResponse): void {
  const { sample } = turn.transactions.oracle;
  if (timestamp === undefined || (sample !== undefined && sample.askedAt > askedAt)) return;
  setOracle(turn, { sample: { ms: timestamp.physical, askedAt } });
}

/** The error for a request with a timestamp ahead of the oracle, if it has one. */
export function checkTimestamp(
  turn: StoreTurn,
  replica: Replica,
  call: MvccCall,
): RegionError | undefined {
  const ts = newestTimestampOf(call);
  if (isPlausible(turn, ts)) return undefined;
  const { action } = turn.before.config.maxTs;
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
export function isPlausible(turn: StoreTurn, ts: Timestamp): boolean {
  if (ts <= turn.transactions.concurrency.maxTs || ts === MAX_TIMESTAMP) return true;
  return physicalOf(ts) <= limitMs(turn);
}

/** Records `ts` as unverified and samples the oracle. */
export function verifyLater(turn: StoreTurn, ts: Timestamp): void {
  const now = turn.now.monotonicMs;
  const { unverified } = turn.transactions.oracle;
  if (!unverified.some((known) => known.ts === ts)) {
    const fresh = unverified.filter(({ since }) => now - since < UNVERIFIED_MS);
    setOracle(turn, { unverified: [...fresh, { ts, since: now }].slice(-MAX_UNVERIFIED) });
  }
  requestSample(turn);
}

/** The oracle's estimated physical time plus the allowed drift; -1 before the first sample. */
function limitMs({ transactions, now, before }: StoreTurn): number {
  const { sample } = transactions.oracle;
  if (sample === undefined) return -1;
  return sample.ms + Math.ceil(now.monotonicMs - sample.askedAt) + before.config.maxTs.driftMs;
}

/** True if the latest sample was requested after `ts` was first seen. */
function isConfirmed({ transactions }: StoreTurn, ts: Timestamp): boolean {
  const { sample, unverified } = transactions.oracle;
  const known = unverified.find((other) => other.ts === ts);
  return sample !== undefined && known !== undefined && sample.askedAt >= known.since;
}

function setOracle(turn: StoreTurn, part: Partial<Oracle>): void {
  const oracle = { ...turn.transactions.oracle, ...part };
  setParts(turn, { oracle });
}

/** True if the oracle has reached `ts`, going by its last response and the time since. */
export function isPast(turn: StoreTurn, ts: Timestamp): boolean {
  const { sample } = turn.transactions.oracle;
  return (
    sample !== undefined && physicalOf(ts) <= sample.ms + turn.now.monotonicMs - sample.askedAt
  );
}
