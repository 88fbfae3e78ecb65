/**
 * What the store learns from the oracle. Only TSO responses raise `max_ts`. A timestamp beyond the
 * last response, the time since and a tolerance gets a retryable error while the store asks PD. It
 * is rejected if a response to a later request has still not reached it.
 */
import type { Ticket } from "../../base/ids.ts";
import { enqueue, itemsOf, queueOf } from "../../base/queue.ts";
import {
  composeTimestamp,
  MAX_TIMESTAMP,
  physicalOf,
  type Timestamp,
} from "../../base/timestamp.ts";
import { raise } from "../../concurrency/concurrency.ts";
import { type Footprint, type MvccCall, maxTsOf } from "../../mvcc/calls.ts";
import { TsoRequest, type TsoResponse } from "../../protocol/gen/pdpb.ts";
import { invalidMaxTs, readIndexNotReady, type RegionError } from "../../region/errors.ts";
import type { Replica } from "../../region/replica.ts";
import { header } from "../pd/header.ts";
import type { PendingPdCall, Purpose } from "../pd/state.ts";
import { callPdOnce, isPdCallPending } from "../pd/calls.ts";
import { newestTimestampOf } from "../../mvcc/timestamps.ts";
import { compareOracle, isOracleBehind, ORACLE_BEHIND } from "./older-oracle.ts";
import type { TimestampsTurn } from "./turn.ts";
import { MAX_READ_BYTES, readsAfter, withRead } from "./recent-reads.ts";
import type { Oracle, OracleWaiter } from "./state.ts";
import { setRawClock } from "./raw-clock.ts";
import type { StoreConfig } from "../types.ts";

/** Bounds on the number and age of unverified timestamps. */
const MAX_UNVERIFIED = 64;
const UNVERIFIED_MS = 10_000;
/** Covers a difference in the rates of two clocks, and an oracle that lagged when it was asked. */
const TOLERANCE_MS = 100;
/** While requests bring new timestamps, the oracle is sampled this often. */
const BUSY_SYNC_MS = 500;
/** How long a write waits for the oracle. */
const WAIT_MS = 1000;
/** Corresponds to the year 3084. */
const IMPOSSIBLE_TS = (1n << 63n) as Timestamp;

export const hasOracleWork = (turn: Pick<TimestampsTurn, "timestamps" | "pd">): boolean =>
  turn.timestamps.oracle.sample === undefined ||
  turn.timestamps.waiters.length > 0 ||
  isOracleBehind(turn);

export const oracleDueAt = (
  { timestamps: { oracle } }: Pick<TimestampsTurn, "timestamps">,
  config: StoreConfig,
): number => Math.max(oracle.askedAt, oracle.sample?.askedAt ?? -Infinity) + config.maxTs.syncMs;

/** Samples the oracle every `syncMs`, and at every tick until the first response. */
export function tickOracle(turn: TimestampsTurn): void {
  if (hasOracleWork(turn) || sinceSampleMs(turn) >= turn.storeConfig.maxTs.syncMs)
    requestSample(turn);
}

const sinceSampleMs = ({ timestamps: { oracle }, now }: TimestampsTurn): number =>
  now.monotonicMs - Math.max(oracle.askedAt, oracle.sample?.askedAt ?? Number.NEGATIVE_INFINITY);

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

/** Records any TSO response. */
export function recordTso(
  turn: TimestampsTurn,
  { at: askedAt, ticket }: PendingPdCall,
  { timestamp }: TsoResponse,
): void {
  if (timestamp === undefined) return;
  const { timestamps } = turn;
  const issued = composeTimestamp(timestamp.physical, timestamp.logical);
  timestamps.concurrency = raise(timestamps.concurrency, issued);
  timestamps.reads = readsAfter(timestamps.reads, ticket);
  const { sample } = timestamps.oracle;
  if (sample !== undefined && sample.ticket > ticket) return;
  compareOracle(turn, timestamp.physical);
  setOracle(turn, { sample: { ms: timestamp.physical, askedAt, ticket } });
  if (turn.regionConfig.raw.ttlEnabled) setRawClock(turn, timestamp.physical, askedAt);
}

/** Keeps later commits of `footprint` above `ts`, if the oracle has issued it. */
export function protectRead(turn: TimestampsTurn, ts: Timestamp, footprint: Footprint): void {
  const { timestamps } = turn;
  if (ts <= timestamps.concurrency.maxTs || ts === MAX_TIMESTAMP) return;
  timestamps.reads = withRead(timestamps.reads, ts, footprint, turn.lastTicket);
  if (timestamps.reads.bytes > MAX_READ_BYTES / 4) requestSample(turn);
}

/** True if a write must not use `ts` before a TSO response has reached it. */
export const isUnverified = (turn: TimestampsTurn, ts: Timestamp): boolean =>
  ts > turn.timestamps.concurrency.maxTs && turn.storeConfig.maxTs.action !== "log";

/** Lets a write wait for the response to a new TSO request. All waiting writes share one. */
export function awaitOracle(turn: TimestampsTurn, ticket: Ticket, ts: Timestamp): void {
  const waiter = { ticket, ts, from: turn.lastTicket, since: turn.now.monotonicMs };
  turn.timestamps.waiters = enqueue(turn.timestamps.waiters, waiter);
  requestSample(turn);
}

/** Removes the waiters that have their response or have timed out, and calls `resume` for each. */
export function takeOracleWaiters<T extends TimestampsTurn>(
  turn: T,
  resume: (turn: T, ticket: Ticket, isVerified: boolean) => void,
): void {
  const { timestamps } = turn;
  if (timestamps.waiters.length === 0) return;
  const answered = timestamps.oracle.sample?.ticket ?? -1;
  const isOver = ({ from, since }: OracleWaiter): boolean =>
    from <= answered || turn.now.monotonicMs - since >= WAIT_MS;
  const waiters = itemsOf(timestamps.waiters);
  if (!isOver(waiters[0]!)) return;
  timestamps.waiters = queueOf(waiters.filter((waiter) => !isOver(waiter)));
  if (timestamps.waiters.length > 0) requestSample(turn);
  for (const { ticket, ts, from } of waiters.filter(isOver))
    resume(turn, ticket, from <= answered && ts <= timestamps.concurrency.maxTs);
}

/** The error for a request with a timestamp ahead of the oracle, if it has one. */
export function checkTimestamp(
  turn: TimestampsTurn,
  replica: Replica,
  call: MvccCall,
): RegionError | undefined {
  if (isOracleBehind(turn)) return readIndexNotReady(replica.region.id, ORACLE_BEHIND);
  const ts = newestTimestampOf(call);
  if (isPlausible(turn, ts)) {
    const isNew = ts > turn.timestamps.concurrency.maxTs;
    if (isNew && sinceSampleMs(turn) >= BUSY_SYNC_MS) requestSample(turn);
    return undefined;
  }
  const { action, driftMs } = turn.storeConfig.maxTs;
  const limit = limitMs(turn);
  if (ts < IMPOSSIBLE_TS && !isConfirmed(turn, ts)) {
    verifyLater(turn, ts);
    return readIndexNotReady(
      replica.region.id,
      `checking with PD whether it has issued timestamp ${ts}`,
    );
  }
  const error = invalidMaxTs(ts, limit);
  const answer = action === "log" && ts < IMPOSSIBLE_TS ? undefined : error;
  if (physicalOf(ts) <= estimateMs(turn) + driftMs) return answer;
  turn.effects.push({
    type: "log",
    level: "error",
    message: "invalid max_ts update",
    fields: { method: call.method, attempted: String(ts), limit_ms: limit },
  });
  if (action === "panic" && ts === maxTsOf(call))
    turn.effects.push({ type: "stop", reason: error.message });
  return answer;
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

/** The oracle's estimated physical time plus the tolerance; -1 before the first sample. */
function limitMs(turn: TimestampsTurn): number {
  return Math.max(-1, estimateMs(turn) + TOLERANCE_MS);
}

/** The oracle's estimated physical time; the store's own before the first sample. */
export const oracleTimeMs = (turn: Pick<TimestampsTurn, "timestamps" | "now">): number =>
  turn.timestamps.oracle.sample === undefined ? turn.now.wallMs : estimateMs(turn);

function estimateMs({ timestamps, now }: Pick<TimestampsTurn, "timestamps" | "now">): number {
  const { sample } = timestamps.oracle;
  if (sample === undefined) return Number.NEGATIVE_INFINITY;
  return sample.ms + Math.ceil(now.monotonicMs - sample.askedAt);
}

/** True if the latest sample was requested after `ts` was first seen. */
function isConfirmed({ timestamps }: TimestampsTurn, ts: Timestamp): boolean {
  const { sample, unverified } = timestamps.oracle;
  const known = unverified.find((other) => other.ts === ts);
  return sample !== undefined && known !== undefined && sample.askedAt >= known.since;
}

function setOracle(turn: TimestampsTurn, change: Partial<Oracle>): void {
  turn.timestamps.oracle = { ...turn.timestamps.oracle, ...change };
}

/** True if the oracle has reached `ts`, going by its last response and the time since. */
export function isPast(turn: TimestampsTurn, ts: Timestamp): boolean {
  const { sample } = turn.timestamps.oracle;
  return (
    sample !== undefined && physicalOf(ts) <= sample.ms + turn.now.monotonicMs - sample.askedAt
  );
}
