/** The fields of a step that are visible to the split checker. */
import type { Uses } from "../context.ts";
import type { PdTurn } from "../pd/turn.ts";
import type { Sizes } from "./state.ts";

export interface SplitTurn extends Uses<PdTurn> {
  sizes: Sizes;
}
