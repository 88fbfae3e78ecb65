/** The fields of a step that are visible to the import service. */
import type { Uses } from "../context.ts";
import type { SchedulerTurn } from "../scheduler/turn.ts";
import type { Imports } from "./state.ts";

export interface ImportTurn extends Uses<SchedulerTurn> {
  imports: Imports;
}
