/** The position of a new watch. It waits for PD, and misses no commit that is made meanwhile. */
import {
  composeTimestamp,
  MAX_TIMESTAMP,
  maxTimestamp,
  physicalOf,
  Timestamp,
} from "../../base/timestamp.ts";
import { Backoff, type BackoffClass, TIMEOUT_MS } from "../backoff.ts";
import type { Cluster } from "../cluster.ts";
import type { Signal } from "../ports.ts";

interface Limits {
  readonly timeoutMs?: number | undefined;
  readonly signal?: Signal | undefined;
}

export interface FirstPosition {
  readonly now: Timestamp;
  /** `now`, less the time for which PD has failed. Never below the safe point. */
  readonly atCall: Timestamp;
}

export async function firstPosition(cluster: Cluster, limits: Limits): Promise<FirstPosition> {
  const { placement } = cluster;
  const known = Timestamp(placement.latest);
  const backoff = new TimedBackoff(cluster, limits);
  // A later request of this client may overtake this one, and its transaction must be delivered.
  let least = MAX_TIMESTAMP;
  const listener = (issued: Timestamp): void => {
    if (issued <= least) least = Timestamp(issued - 1n);
  };
  const asking = placement.timestamp(backoff);
  placement.listeners.add(listener);
  const now = await asking.finally(() => placement.listeners.delete(listener));
  const { failedMs } = backoff;
  if (failedMs === 0 && now <= least) return { now, atCall: now };
  const byTime =
    failedMs === 0 ? now : composeTimestamp(Math.max(1, physicalOf(now) - Math.ceil(failedMs)), 0);
  const estimate = byTime < least ? byTime : least;
  const { transaction } = await placement.safePoints(backoff);
  return { now, atCall: maxTimestamp(maxTimestamp(estimate, known), transaction) };
}

/** Also warns of a long wait, since the address may be wrong. */
class TimedBackoff extends Backoff {
  /** From the start to the last retry. */
  failedMs = 0;
  readonly #cluster: Cluster;
  readonly #calledAtMs: number;

  constructor(cluster: Cluster, { timeoutMs, signal }: Limits) {
    super(cluster.ports, timeoutMs ?? Infinity, signal);
    this.#cluster = cluster;
    this.#calledAtMs = cluster.ports.clock.nowMs();
  }

  override async wait(kind: BackoffClass, because: string, atLeastMs?: number): Promise<void> {
    await super.wait(kind, because, atLeastMs);
    const { ports, options } = this.#cluster;
    const hasWarned = this.failedMs >= TIMEOUT_MS;
    this.failedMs = ports.clock.nowMs() - this.#calledAtMs;
    if (!hasWarned && this.failedMs >= TIMEOUT_MS)
      options.warnOnce(`cannot start a watch yet, and keeps trying: ${because}`);
  }
}
