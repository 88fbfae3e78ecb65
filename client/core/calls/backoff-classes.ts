/**
 * The length of the pause after each class of error. Classes, bounds and jitter are those of the Go
 * client, so that a cluster gets the load it was built for.
 */
import type { BackoffClass } from "../events.ts";
import type { Random } from "../ports.ts";

interface Class {
  readonly baseMs: number;
  readonly capMs: number;
  readonly jitter: "none" | "equal";
}

const CLASSES: Readonly<Record<BackoffClass, Class>> = {
  store_rpc: { baseMs: 100, capMs: 2000, jitter: "equal" },
  placement_rpc: { baseMs: 500, capMs: 3000, jitter: "equal" },
  region_miss: { baseMs: 2, capMs: 500, jitter: "none" },
  region_scheduling: { baseMs: 2, capMs: 500, jitter: "none" },
  stale_command: { baseMs: 2, capMs: 1000, jitter: "none" },
  server_busy: { baseMs: 2000, capMs: 10_000, jitter: "equal" },
  overload: { baseMs: 20, capMs: 10_000, jitter: "equal" },
  disk_full: { baseMs: 500, capMs: 5000, jitter: "none" },
  max_timestamp_not_synced: { baseMs: 2, capMs: 500, jitter: "none" },
  not_ready: { baseMs: 2, capMs: 1000, jitter: "none" },
  lock: { baseMs: 100, capMs: 3000, jitter: "equal" },
  lock_fast: { baseMs: 10, capMs: 3000, jitter: "equal" },
  transaction_not_found: { baseMs: 2, capMs: 500, jitter: "none" },
};

/** `attempt` is the number of earlier pauses of this class. */
export function drawPauseMs(kind: BackoffClass, attempt: number, random: Random): number {
  const { baseMs, capMs, jitter } = CLASSES[kind];
  const ms = Math.min(capMs, baseMs * 2 ** Math.min(attempt, 16));
  return jitter === "none" ? ms : ms / 2 + random.next() * (ms / 2);
}
