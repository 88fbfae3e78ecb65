/** An operator's pauses of checkers. As in TiKV's PD, they end with the leadership. */
import { CHECKER_NAMES, type CheckerName } from "../../policy/checkers.ts";
import { isDue, setTimer, type TimerContext } from "../timers.ts";

const TIMERS = Object.fromEntries(CHECKER_NAMES.map((name) => [name, `pause of ${name}`]));

export const isPaused = (context: TimerContext, checker: CheckerName): boolean =>
  !isDue(context, TIMERS[checker]!);

/** A duration of 0 resumes it. */
export const pauseChecker = (context: TimerContext, checker: CheckerName, ms: number): void =>
  setTimer(context, TIMERS[checker]!, ms);
