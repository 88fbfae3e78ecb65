/**
 * Detects a hung disk: one read or one log write that stays the oldest in flight. A disk that is
 * merely slow completes its operations in order, so the oldest one changes.
 */
import type { Ticket } from "../../base/ids.ts";
import { withoutProblems } from "../../base/problems.ts";
import { noteProblem } from "../../region/turn.ts";
import { heartbeatWithin } from "../pd/heartbeat-timer.ts";
import type { Health, Wait } from "./state.ts";
import type { LoadTurn } from "./turn.ts";

export const DISK_HANGS = "the disk hangs";
/** The unit is one election timeout. */
const HUNG_TIMEOUTS = 3;

export const isDiskHung = ({ read, write }: Health): boolean =>
  read?.isHung === true || write?.isHung === true;

/** The wait for `oldest`, after `elapsedMs` more in which the process has run. */
export function continueWait(
  { regionConfig }: LoadTurn,
  wait: Wait | undefined,
  oldest: Ticket | undefined,
  elapsedMs: number,
): Wait | undefined {
  if (oldest === undefined) return undefined;
  const ms = wait?.ticket === oldest ? wait.ms + elapsedMs : 0;
  return { ticket: oldest, ms, isHung: ms >= HUNG_TIMEOUTS * regionConfig.raft.electionMs };
}

/** Logs a hung disk, and tells PD at once when that begins or ends. */
export function reportHungDisk(turn: LoadTurn, before: Health): void {
  const { health } = turn.load;
  const isHung = isDiskHung(health);
  if (isHung !== isDiskHung(before)) heartbeatWithin(turn, 0);
  if (!isHung) {
    turn.problems = withoutProblems(turn.problems, ({ message }) => message === DISK_HANGS);
    return;
  }
  const operation = health.read?.isHung === true ? "a read" : "a log write";
  noteProblem(turn, {
    message: DISK_HANGS,
    subject: `store ${turn.store}`,
    cause: `${operation} does not complete; check the device, or stop the store`,
    graceMs: 0,
  });
}
