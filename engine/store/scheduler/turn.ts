/** The fields of a step that are visible to the write scheduler. */
import type { Uses, Mutable } from "../context.ts";
import type { ReadsTurn } from "../reads/turn.ts";
import type { FlowTurn } from "../flow/turn.ts";
import type { Scheduler, Batch, Running } from "./state.ts";
import { RegionId } from "../../base/ids.ts";
import type { RawProposal } from "../../region/propose.ts";
import type { Wait } from "../../concurrency/deadlock.ts";
import type { KeyspaceSafePoints } from "../../base/keyspace.ts";
import type { Timestamp } from "../../base/timestamp.ts";
import * as idMap from "../../base/id-map.ts";

export interface SchedulerTurn extends Uses<ReadsTurn & FlowTurn> {
  readonly scheduler: Mutable<Scheduler>;
  readonly staged: Staged;
  /** The GC safe points. No lock is left at or below them. */
  readonly gc: { readonly safePoint: Timestamp; readonly keyspaces: KeyspaceSafePoints };
}

/** What one phase of a step leaves for a later one. */
export interface Staged {
  /** Raw writes to propose, and evaluated transactional ones. */
  writes: Map<RegionId, RawProposal[]> | undefined;
  batches: Map<RegionId, Batch> | undefined;
  /** Out: changes of the wait-for graph, for deadlock detection. */
  readonly waitsBegun: Wait[];
  readonly waitsEnded: Wait[];
}

export function setRunning({ scheduler }: SchedulerTurn, running: Running): void {
  scheduler.running = idMap.set(scheduler.running, running.ticket, running);
}
