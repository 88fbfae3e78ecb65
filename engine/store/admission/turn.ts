/** The fields of a step that are visible to admission. */
import type { Uses } from "../context.ts";
import type { PdTurn } from "../pd/turn.ts";

/** It has no state of its own. */
export type AdmissionTurn = Uses<PdTurn>;
