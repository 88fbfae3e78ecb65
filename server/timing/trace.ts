/** The time that one request has spent in each stage of a store. */
import type { LockInfo } from "../../engine/protocol/gen/kvrpcpb.ts";
import { type TimedMethod, timedMethod } from "./methods.ts";

/** The stages by their names in the slow log. A request is in one stage at a time. */
export const STAGES = [
  "queue",
  "throttle",
  "latch",
  "lock",
  "read_index",
  "read",
  "sync",
  "replication",
  "apply",
  "other",
] as const;

/** An index of `STAGES`. */
export type Stage = 0 | 1 | 2 | 3 | 4 | 5 | 6 | 7 | 8 | 9;

/** The request waits for admission, for its group commit or for the thread. */
export const QUEUE = 0;
/** Flow control holds the write. */
export const THROTTLE = 1;
/** An earlier command on one of its keys has not ended. */
export const LATCH = 2;
/** Another transaction has locked one of its keys. */
export const LOCK = 3;
/** The replica has no lease, and asks a quorum or the leader whether its data is up to date. */
export const READ_INDEX = 4;
/** The store reads or evaluates the request, or has suspended that. */
export const READ = 5;
/** Its log entry is not yet durable on this store. The followers write it meanwhile. */
export const SYNC = 6;
/** Its log entry is durable here, but not yet on a quorum. */
export const REPLICATION = 7;
export const APPLY = 8;
/** It waits for something else, such as the oracle, a plugin or a range deletion. */
export const OTHER = 9;

/** The fields of requests that a trace reads. Each method has only some of them. */
export interface TracedRequest {
  readonly context?: {
    readonly regionId: number;
    readonly requestSource: string;
    readonly recordTimeStat: boolean;
    readonly apiVersion?: number;
  };
}

export class Trace {
  readonly method: string;
  readonly timed: TimedMethod;
  readonly request: TracedRequest;
  /** The call that has carried the request; undefined for the store's own requests. */
  readonly carrier: object | undefined;
  readonly arrivedAtMs: number;
  /** The milliseconds of each stage, up to the last `enter`. */
  readonly ms: number[] = [0, 0, 0, 0, 0, 0, 0, 0, 0, 0];
  stage: Stage = QUEUE;
  /** The last lock that the request has waited for. */
  lock: LockInfo | undefined = undefined;
  /** Whether the store has decided its answer, or its caller has gone. */
  isEnding = false;
  #sinceMs: number;

  constructor(method: string, request: unknown, carrier: object | undefined, arrivedAtMs: number) {
    this.method = method;
    this.timed = timedMethod(method);
    this.request = request as TracedRequest;
    this.carrier = carrier;
    this.arrivedAtMs = this.#sinceMs = arrivedAtMs;
  }

  /** The sum of all stages, up to the last `enter`. */
  get totalMs(): number {
    return this.#sinceMs - this.arrivedAtMs;
  }

  get region(): number {
    return this.request.context?.regionId ?? 0;
  }

  /** The time from the proposal of its log entries until they were applied. */
  get writeMs(): number {
    return this.ms[SYNC]! + this.ms[REPLICATION]! + this.ms[APPLY]!;
  }

  /** Charges the time since the last call to the stage that the request has been in. */
  enter(stage: Stage, nowMs: number): void {
    this.ms[this.stage]! += nowMs - this.#sinceMs;
    this.stage = stage;
    this.#sinceMs = nowMs;
  }
}
