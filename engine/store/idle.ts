/**
 * When a store is at rest: nothing was logged for a while. Its tree then does what writers would
 * pay for too often and only readers gain by.
 */
import { stepDisk } from "./disk.ts";
import type { StoreTurn } from "./turn.ts";

const IDLE_MS = 2000;

/** At every tick. */
export function tickIdle(turn: StoreTurn): void {
  const { now } = turn;
  const { loggedBytes, idle } = turn.disk;
  if (loggedBytes !== idle.loggedBytes) {
    turn.disk.idle = { loggedBytes, since: now.monotonicMs, notified: false };
  } else if (!idle.notified && now.monotonicMs - idle.since >= IDLE_MS) {
    turn.disk.idle = { ...idle, notified: true };
    stepDisk(turn, { type: "rest" });
  }
}
