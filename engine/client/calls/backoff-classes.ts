/**
 * The length of the pause after each class of error. Classes, bounds and jitter are those of the Go
 * client, so that a cluster gets the load it was built for.
 */
import type { Random } from "../ports.ts";

export type BackoffClass =
  /** A store did not answer. */
  | "store_rpc"
  /** The placement driver did not answer. */
  | "placement_rpc"
  /** The cached region is out of date. */
  | "region_miss"
  /** The region has no leader at the moment. */
  | "region_scheduling"
  | "stale_command"
  | "server_busy"
  | "disk_full"
  | "max_timestamp_not_synced"
  | "not_ready"
  /** Another transaction's lock blocks a write. */
  | "lock"
  /** Another transaction's lock blocks a read. */
  | "lock_fast"
  /** A lock's transaction has not written its primary lock yet. */
  | "transaction_not_found";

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
