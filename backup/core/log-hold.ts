/**
 * The GC barrier at the end of a backup's log. It is given up when the log does not advance, so
 * that a command that fails at every start, or waits forever, does not stop GC. The log then goes
 * on with a gap.
 */
import { physicalOf, type Timestamp } from "../../engine/base/timestamp.ts";
import type { Stored } from "./chain.ts";
import type { ClusterData } from "./cluster-data.ts";
import { GcBarrier } from "./pd-calls.ts";

/** A run renews the barrier for this long after the log last advanced, or for its TTL if longer. */
const MAX_STALL_MS = 24 * 3_600_000;
/** Until a run has lasted this long or stored a segment, that time is only the TTL. */
const START_MS = 60_000;

export class LogHold {
  readonly #data: ClusterData;
  readonly #barrier: GcBarrier;
  readonly #startedAtMs: number;
  /** How far the oracle is ahead of the local clock. */
  readonly #oracleOffsetMs: number;
  /** Local time. A new run knows only the timestamp of the log's end. */
  #advancedAtMs = -Infinity;
  #hasAdvanced = false;

  constructor(data: ClusterData, { id, timestamp }: Stored, now: Timestamp) {
    this.#data = data;
    this.#barrier = new GcBarrier(data.run, data.cluster, `rutile-log-${id}`, timestamp);
    this.#startedAtMs = this.#nowMs();
    this.#oracleOffsetMs = physicalOf(now) - this.#startedAtMs;
  }

  /** The feed is going to start at `position`. */
  resumeAt(position: Timestamp): void {
    this.#barrier.moveTo(position);
    this.#advancedAtMs = Math.max(this.#advancedAtMs, physicalOf(position) - this.#oracleOffsetMs);
  }

  /** This run has stored everything up to `position`. */
  advance(position: Timestamp): void {
    this.#barrier.moveTo(position);
    [this.#advancedAtMs, this.#hasAdvanced] = [this.#nowMs(), true];
  }

  during(work: () => Promise<void>): Promise<void> {
    return this.#barrier.holdDuring(work, () => {
      const [nowMs, ttlMs] = [this.#nowMs(), this.#data.run.gcTtlSeconds * 1000];
      const isStarting = !this.#hasAdvanced && nowMs - this.#startedAtMs < START_MS;
      return nowMs - this.#advancedAtMs < (isStarting ? ttlMs : Math.max(ttlMs, MAX_STALL_MS));
    });
  }

  #nowMs(): number {
    return this.#data.cluster.ports.clock.nowMs();
  }
}
