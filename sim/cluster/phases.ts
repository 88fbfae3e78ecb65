/** The events of the phases of a run. */
import { eventType, type EventType } from "../kernel/run-state.ts";

/** The safety phase is over. Links, clocks, disks and processes are healed next. */
export const FAULTS_ENDED: EventType<[]> = eventType();

/** Emitted repeatedly while the cluster has not converged. */
export const AWAITING_CONVERGENCE: EventType<[]> = eventType();

/** The cluster has converged and was audited: the time for final checks. */
export const RUN_CONVERGED: EventType<[]> = eventType();
