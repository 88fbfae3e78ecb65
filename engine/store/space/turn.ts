/** The fields of a step that are visible to space reclamation. */
import type { Uses } from "../context.ts";
import type { FlowTurn } from "../flow/turn.ts";
import type { TimestampsTurn } from "../timestamps/turn.ts";
import type { SpaceState } from "./state.ts";

export interface SpaceTurn extends Uses<FlowTurn & TimestampsTurn> {
  space: SpaceState;
}
