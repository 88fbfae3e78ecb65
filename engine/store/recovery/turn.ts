/** The fields of a step that are visible to unsafe recovery. */
import type { Uses } from "../context.ts";
import type { PdTurn } from "../pd/turn.ts";
import type { StoreRecovery } from "./state.ts";

export interface RecoveryTurn extends Uses<PdTurn> {
  recovery: StoreRecovery | undefined;
}
