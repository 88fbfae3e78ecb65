/**
 * The whole context of a step. Only the files beside this one name it: they route inputs and events
 * to the subsystems, each of which sees its own part.
 */
import type { TableCache } from "../storage/table/cache.ts";
import type { StoreState } from "./state.ts";
import type { DiskTurn } from "./disk/turn.ts";
import type { PdTurn } from "./pd/turn.ts";
import type { FlowTurn } from "./flow/turn.ts";
import type { TimestampsTurn } from "./timestamps/turn.ts";
import type { ResolverTurn } from "./resolved-ts/turn.ts";
import type { LocksTurn } from "./locks/turn.ts";
import type { ReadsTurn } from "./reads/turn.ts";
import type { SchedulerTurn } from "./scheduler/turn.ts";
import type { DeadlockTurn } from "./deadlock/turn.ts";
import type { ImportTurn } from "./import/turn.ts";
import type { SplitTurn } from "./split/turn.ts";
import type { LoadTurn } from "./load/turn.ts";
import type { SpaceTurn } from "./space/turn.ts";
import type { GcTurn } from "./gc/turn.ts";
import type { LeasesTurn } from "./leases/turn.ts";
import type { DrainTurn } from "./drain/turn.ts";
import type { RecoveryTurn } from "./recovery/turn.ts";
import type { FeedTurn } from "./feed/turn.ts";
import type { VerifierTurn } from "./verification/turn.ts";

interface StepTurn {
  readonly before: StoreState;
  readonly tables: Pick<TableCache, "reads" | "forget">;
}

export type StoreTurn = StepTurn &
  DiskTurn &
  PdTurn &
  FlowTurn &
  TimestampsTurn &
  ResolverTurn &
  LocksTurn &
  ReadsTurn &
  SchedulerTurn &
  DeadlockTurn &
  ImportTurn &
  SplitTurn &
  LoadTurn &
  SpaceTurn &
  GcTurn &
  LeasesTurn &
  FeedTurn &
  DrainTurn &
  VerifierTurn &
  RecoveryTurn;
