/** The fields of a step that are visible to the lock tables. */
import type { Uses, Mutable } from "../context.ts";
import type { PdTurn } from "../pd/turn.ts";
import type { Locks } from "./state.ts";

export interface LocksTurn extends Uses<PdTurn> {
  readonly locks: Mutable<Locks>;
  /** How many of the step's events have been applied to the in-memory locks. */
  lockEventCount: number;
}
