/** The fields of a step that are visible to timestamp tracking. */
import type { Uses, Mutable } from "../context.ts";
import type { PdTurn } from "../pd/turn.ts";
import type { Timestamps } from "./state.ts";

export interface TimestampsTurn extends Uses<PdTurn> {
  readonly timestamps: Mutable<Timestamps>;
}
