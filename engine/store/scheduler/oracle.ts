/**
 * What a store knows of the oracle's time, and the timestamps that it does not believe because of
 * it. Reads raise `max_ts`, and every commit calculated here lies above it: one request with a
 * timestamp that the oracle never gave would carry all later commits away into the future.
 *
 * A timestamp is doubtful that lies further ahead than the oracle can have come since it was last
 * asked. Whoever brings one is told to come again, and the oracle is asked. It is refused for good
 * once an answer, asked for after it was first seen, has not reached it.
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
  /** Its latest answer; undefined before the first. */
  readonly sample: TsoSample | undefined;
  /** Monotonic time at which it was last asked for this. */
  readonly askedAt: number;
  /** Timestamps that are not believed yet, oldest first. */
  readonly unverified: readonly Unverified[];
}

interface TsoSample {
  /** Milliseconds of the timestamp: the oracle's time. */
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

/** Doubts that are remembered, and for how long, in milliseconds. */
const MAX_UNVERIFIED = 64;
const UNVERIFIED_MS = 10_000;
/** No oracle gives timestamps from here on before the year 3084, whatever it says. */
const IMPOSSIBLE_TS = (1n << 63n) as Timestamp;

/** Asks when it is time, and at every tick while nothing has been heard. */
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

/** A timestamp that was asked for at `askedAt`, for whatever purpose. */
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
    return readIndexNotReady(replica.region.id, `the oracle is asked whether it gave ${ts}`);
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

/** Whether somebody may be answered for whom `max_ts` is raised to `ts`. */
export function isPlausible(turn: StoreTurn, ts: Timestamp): boolean {
  if (ts <= turn.transactions.concurrency.maxTs || ts === MAX_TIMESTAMP) return true;
  return physicalOf(ts) <= limitMs(turn);
}

/** Notes that `ts` was met and is not believed, and asks the oracle. */
export function verifyLater(turn: StoreTurn, ts: Timestamp): void {
  const now = turn.now.monotonicMs;
  const { unverified } = turn.transactions.oracle;
  if (!unverified.some((known) => known.ts === ts)) {
    const fresh = unverified.filter(({ since }) => now - since < UNVERIFIED_MS);
    setOracle(turn, { unverified: [...fresh, { ts, since: now }].slice(-MAX_UNVERIFIED) });
  }
  requestSample(turn);
}

/** The greatest time that the oracle can have come to by now, and a bit; -1: nothing is known. */
function limitMs({ transactions, now, before }: StoreTurn): number {
  const { sample } = transactions.oracle;
  if (sample === undefined) return -1;
  return sample.ms + Math.ceil(now.monotonicMs - sample.askedAt) + before.config.maxTs.driftMs;
}

/** Whether the oracle has been asked since `ts` came, and has not come near it. */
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
