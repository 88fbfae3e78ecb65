/** The part of a step that is visible to garbage collection. */
import type { Uses } from "../context.ts";
import type { FlowTurn } from "../flow/turn.ts";
import type { PdTurn } from "../pd/turn.ts";
import type { GcState } from "./state.ts";

export interface GcTurn extends Uses<FlowTurn & PdTurn> {
  gc: GcState;
}
