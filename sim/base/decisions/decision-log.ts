/** Records a run's decisions, from which a schedule can be built. */
import type { PlannedDelivery, PlannedOperation, PlannedFaultEvent, Setting } from "./schedule.ts";
import type { Choice } from "../random.ts";

/** Mutable: one for a run. */
export interface DecisionLog {
  /** Cluster settings that differ from their defaults. */
  readonly settings: Record<string, Setting>;
  /** Every setting that the run has read, with the value that it got. */
  readonly settingsRead: Map<string, Setting>;
  readonly strikes: PlannedFaultEvent[];
  readonly operations: TakenOperation[];
  /** Only of the lanes that are asked for: there are many messages. */
  readonly fates: (PlannedDelivery & { readonly atUs: number })[];
  readonly wanted: (lane: string) => boolean;
  /** Series of decisions that there were: lanes of links and of disks, machines' clocks… */
  readonly series: Set<string>;
}

/** Mutable: it is written down when it is planned. */
export interface TakenOperation extends PlannedOperation {
  readonly choices: Record<string, Choice>;
  readonly outcomes: string[];
}

export const createDecisionLog = (
  wanted: (lane: string) => boolean = () => false,
): DecisionLog => ({
  settings: {},
  settingsRead: new Map(),
  strikes: [],
  operations: [],
  fates: [],
  wanted,
  series: new Set(),
});
