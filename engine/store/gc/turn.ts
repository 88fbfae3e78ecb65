/** The fields of a step that are visible to garbage collection. */
import type { Uses } from "../context.ts";
import type { SpaceTurn } from "../space/turn.ts";
import type { GcState } from "./state.ts";

export interface GcTurn extends Uses<SpaceTurn> {
  gc: GcState;
}
