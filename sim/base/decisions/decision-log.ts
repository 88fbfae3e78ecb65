/** Records a run's decisions, from which a schedule can be built. */
import type { PlannedDelivery, PlannedOperation, PlannedFaultEvent, Setting } from "./schedule.ts";
import type { Choice } from "../random.ts";

/** Each run has its own log, and appends to it. */
export interface DecisionLog {
  /** Cluster settings that differ from their defaults. */
  readonly settings: Record<string, Setting>;
  /** Every setting that the run has read, with the value that it got. */
  readonly settingsRead: Map<string, Setting>;
  /** The injected faults, under the field name that saved schedules have. */
  readonly strikes: PlannedFaultEvent[];
  readonly operations: TakenOperation[];
  /** How each message was delayed, duplicated or dropped. A schedule stores them as `fates`. */
  readonly deliveries: (PlannedDelivery & { readonly atUs: number })[];
  /** Selects the network lanes whose deliveries are recorded. All of them would be too many. */
  readonly recordsLane: (lane: string) => boolean;
  /** The name of each series of decisions that the run has used, as for a link, disk or clock. */
  readonly series: Set<string>;
}

/** Recorded when the operation is planned. Its choices and outcomes are added while it runs. */
export interface TakenOperation extends PlannedOperation {
  readonly choices: Record<string, Choice>;
  readonly outcomes: string[];
}

export const createDecisionLog = (
  recordsLane: (lane: string) => boolean = () => false,
): DecisionLog => ({
  settings: {},
  settingsRead: new Map(),
  strikes: [],
  operations: [],
  deliveries: [],
  recordsLane,
  series: new Set(),
});
