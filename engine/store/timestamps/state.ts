/**
 * What a store knows of timestamps: `max_ts`, the locks of async commits, and the oracle's time.
 */
import type { Timestamp } from "../../base/timestamp.ts";
import type { LogIndex, Term, Ticket } from "../../base/ids.ts";
import { type Concurrency, noConcurrency } from "../../concurrency/concurrency.ts";
import * as idMap from "../../base/id-map.ts";
import { type Queue, queueOf } from "../../base/queue.ts";
import type { RecentReads } from "./recent-reads.ts";

export interface Timestamps {
  readonly concurrency: Concurrency;
  /** By `idKey` of the region: when its leader last synced `max_ts`. */
  readonly synced: idMap.IdMap<SyncPoint>;
  readonly oracle: Oracle;
  /** Undefined until the oracle has answered, and where raw values cannot expire. */
  readonly rawClock: RawClock | undefined;
  readonly reads: RecentReads;
  /** The writes that wait for a TSO response, oldest first. */
  readonly waiters: Queue<OracleWaiter>;
}

export interface RawClock {
  /** The oracle's time minus the monotonic time. */
  readonly offsetMs: number;
  /** The least time that the clock shows. */
  readonly floorMs: number;
  /** When the store first became a leader after its last TSO response, if it has. */
  readonly electedAt: number | undefined;
}

export interface OracleWaiter {
  readonly ticket: Ticket;
  /** The timestamp that the response must reach. */
  readonly ts: Timestamp;
  /** The response must be to a PD call with this ticket or a later one. */
  readonly from: Ticket;
  /** Monotonic time. */
  readonly since: number;
}

export interface Oracle {
  /** The latest TSO response; undefined before the first. */
  readonly sample: TsoSample | undefined;
  /** Monotonic time of the last request. */
  readonly askedAt: number;
  /** Timestamps that await verification, oldest first. */
  readonly unverified: readonly Unverified[];
}

interface TsoSample {
  /** The physical component of the timestamp. */
  readonly ms: number;
  /** Monotonic time at which it was asked for, and the ticket of that call. */
  readonly askedAt: number;
  readonly ticket: Ticket;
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

/** The leadership and the last merge that a timestamp was requested after. */
export interface SyncPoint {
  readonly term: Term;
  readonly mergedAt: LogIndex;
}

export const noTimestamps = (): Timestamps => ({
  concurrency: noConcurrency(),
  synced: idMap.empty(),
  oracle: newOracle(),
  rawClock: undefined,
  reads: undefined,
  waiters: queueOf(),
});
