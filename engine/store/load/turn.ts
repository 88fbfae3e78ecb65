/** The fields of a step that are visible to load measurement. */
import type { Uses } from "../context.ts";
import type { SplitTurn } from "../split/turn.ts";
import type { Load } from "./state.ts";

export interface LoadTurn extends Uses<SplitTurn> {
  load: Load;
}
