/** When the store is idle, lets storage merge sorted runs to cut read amplification. */
import { stepDisk } from "./io.ts";
import type { DiskTurn } from "./turn.ts";

const IDLE_MS = 2000;

export const hasRestAhead = ({ disk }: Pick<DiskTurn, "disk">): boolean =>
  !disk.idle.notified || disk.idle.loggedBytes !== disk.loggedBytes;

export function tickIdle(turn: DiskTurn): void {
  const { now } = turn;
  const { loggedBytes, idle } = turn.disk;
  if (loggedBytes !== idle.loggedBytes) {
    turn.disk.idle = { loggedBytes, since: now.monotonicMs, notified: false };
  } else if (!idle.notified && now.monotonicMs - idle.since >= IDLE_MS) {
    turn.disk.idle = { ...idle, notified: true };
    stepDisk(turn, { type: "rest" });
  }
}
