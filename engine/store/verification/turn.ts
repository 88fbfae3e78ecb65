/** The fields of a step that are visible to the verification of tables. */
import type { Uses } from "../context.ts";
import type { SchedulerTurn } from "../scheduler/turn.ts";
import type { VerifierState } from "./state.ts";

export interface VerifierTurn extends Uses<SchedulerTurn> {
  verifier: VerifierState;
}
