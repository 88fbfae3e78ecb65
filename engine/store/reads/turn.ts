/** The fields of a step that are visible to the read pool. */
import type { Uses } from "../context.ts";
import type { ResolverTurn } from "../resolved-ts/turn.ts";
import type { LocksTurn } from "../locks/turn.ts";
import type { ReadPool, StepWork } from "./state.ts";
import { RegionId } from "../../base/ids.ts";
import type { ReadCall } from "../../region/replica.ts";

export interface ReadsTurn extends Uses<ResolverTurn & LocksTurn> {
  readPool: ReadPool;
  readonly work: StepWork;
  /** Calls that need a read index. Those of a region share one. */
  stagedReads: Map<RegionId, ReadCall[]> | undefined;
}
