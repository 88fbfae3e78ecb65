/** The fields of a step that are visible to a clean stop. */
import type { Uses } from "../context.ts";
import type { LocksTurn } from "../locks/turn.ts";
import type { Drain } from "./state.ts";

export interface DrainTurn extends Uses<LocksTurn> {
  drain: Drain | undefined;
}
