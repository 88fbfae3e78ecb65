/** The position of a new watch. It waits for PD, and misses no commit that is made meanwhile. */
import {
  composeTimestamp,
  MAX_TIMESTAMP,
  maxTimestamp,
  physicalOf,
  Timestamp,
} from "../../../engine/base/timestamp.ts";
import { Backoff, TIMEOUT_MS } from "../calls/backoff.ts";
import type { Cluster } from "../routing/cluster.ts";
import type { Clock, Signal } from "../ports.ts";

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
  const retries = timedRetries(cluster, limits);
  const { backoff } = retries;
  // A later request of this client may overtake this one, and its transaction must be delivered.
  let least = MAX_TIMESTAMP;
  const asking = placement.timestamp(backoff);
  const interval = placement.leastTimestamps.open();
  const now = await asking.finally(() => {
    least = Timestamp(placement.leastTimestamps.close(interval) - 1n);
  });
  const { failedMs } = retries;
  if (failedMs === 0 && now <= least) return { now, atCall: now };
  const byTime =
    failedMs === 0 ? now : composeTimestamp(Math.max(1, physicalOf(now) - Math.ceil(failedMs)), 0);
  const estimate = byTime < least ? byTime : least;
  const { transaction } = await placement.safePoints(backoff);
  return { now, atCall: maxTimestamp(maxTimestamp(estimate, known), transaction) };
}

interface TimedRetries {
  readonly backoff: Backoff;
  /** The time from the call to the last retry. */
  failedMs: number;
}

/**
 * Observes the backoff's clock, because a shared lookup pauses and waits through that too. It also
 * warns of a long wait, since the address may be wrong.
 */
function timedRetries({ ports, options }: Cluster, { timeoutMs, signal }: Limits): TimedRetries {
  const calledAtMs = ports.clock.nowMs();
  const clock: Clock = {
    nowMs: () => ports.clock.nowMs(),
    async sleep(ms, woken) {
      await ports.clock.sleep(ms, woken);
      const because = backoff.lastFailure;
      if (because === "") return;
      const hasWarned = retries.failedMs >= TIMEOUT_MS;
      retries.failedMs = ports.clock.nowMs() - calledAtMs;
      if (!hasWarned && retries.failedMs >= TIMEOUT_MS && !backoff.hasEnded)
        options.warnOnce(`cannot start a watch yet, and keeps trying: ${because}`);
    },
  };
  const backoff = new Backoff({ ...ports, clock }, timeoutMs ?? Infinity, signal);
  const retries = { backoff, failedMs: 0 };
  return retries;
}
