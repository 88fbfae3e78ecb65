/** The fields of a step that are visible to admission. */
import type { Uses } from "../context.ts";
import type { PdTurn } from "../pd/turn.ts";

/** Admission adds no state of its own to the turn. */
export type AdmissionTurn = Uses<PdTurn>;
