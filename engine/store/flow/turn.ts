/** The fields of a step that are visible to flow control. */
import type { Uses, Mutable } from "../context.ts";
import type { DiskTurn } from "../disk/turn.ts";
import type { FlowState } from "./state.ts";
import type { StorageState } from "../../storage/state.ts";
import type { Throttling } from "./throttle.ts";

export interface FlowTurn extends Uses<DiskTurn> {
  readonly flow: Mutable<FlowState>;
  /** The storage when the step began. All writes of a step are judged by it. */
  readonly storageBefore: StorageState;
  /** Computed on first use. */
  throttling: Throttling | undefined;
}
