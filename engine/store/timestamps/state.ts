/**
 * What a store knows of timestamps: `max_ts`, the locks of async commits, and the oracle's time.
 */
import type { Timestamp } from "../../base/timestamp.ts";
import type { LogIndex, Term } from "../../base/ids.ts";
import { type Concurrency, noConcurrency } from "../../concurrency/concurrency.ts";
import * as tree from "../../base/tree.ts";

export interface Timestamps {
  readonly concurrency: Concurrency;
  /** By `idKey` of the region: when its leader last synced `max_ts`. */
  readonly synced: tree.Tree<SyncPoint>;
  readonly oracle: Oracle;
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

/** The leadership and the last merge that a timestamp was requested after. */
export interface SyncPoint {
  readonly term: Term;
  readonly mergedAt: LogIndex;
}

export const noTimestamps = (): Timestamps => ({
  concurrency: noConcurrency(),
  synced: tree.empty(),
  oracle: newOracle(),
});
