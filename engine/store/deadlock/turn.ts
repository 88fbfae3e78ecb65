/** The fields of a step that are visible to deadlock detection. */
import type { Uses } from "../context.ts";
import type { SchedulerTurn } from "../scheduler/turn.ts";
import type { DeadlockState } from "./state.ts";

export interface DeadlockTurn extends Uses<SchedulerTurn> {
  deadlock: DeadlockState;
}
