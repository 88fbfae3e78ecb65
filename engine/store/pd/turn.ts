/** The fields of a step that are visible to the client of PD. */
import type { Uses, Mutable } from "../context.ts";
import type { DiskTurn } from "../disk/turn.ts";
import type { Identity } from "../../storage/types.ts";
import type { PdState } from "./state.ts";

export interface PdTurn extends Uses<DiskTurn> {
  /** Undefined until the store has joined a cluster for the first time. */
  identity: Identity | undefined;
  readonly pd: Mutable<PdState>;
}
