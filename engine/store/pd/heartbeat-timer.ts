/** When the next store heartbeat is due. */
import type { PdTurn } from "./turn.ts";

/** True if it is due now; the interval then starts again. */
export function takeDueHeartbeat({ pd, now, storeConfig }: PdTurn): boolean {
  if (now.monotonicMs - pd.heartbeatAt < storeConfig.storeHeartbeatMs) return false;
  pd.heartbeatAt = now.monotonicMs;
  return true;
}

export function heartbeatWithin({ pd, now, storeConfig }: PdTurn, delayMs: number): void {
  pd.heartbeatAt = Math.min(
    pd.heartbeatAt,
    now.monotonicMs + delayMs - storeConfig.storeHeartbeatMs,
  );
}

/** The next tick's heartbeat tells PD to send no leaders here. */
export function announceStop({ pd, now }: PdTurn): void {
  pd.stoppingSince ??= now.monotonicMs;
  pd.heartbeatAt = Number.NEGATIVE_INFINITY;
}
