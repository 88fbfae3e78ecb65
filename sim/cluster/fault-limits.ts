/** What the faults of a run may do. */
import { type PerRun, perRun } from "../kernel/run-state.ts";
import type { World } from "../kernel/world.ts";

interface FaultLimits {
  /** The lowest number of replicas that the run ever configures. */
  fewestReplicas: number;
  /** Whether faults may cost a group its quorum, or all intact copies of its data. */
  losesGroups: boolean;
  /** Which faults may start (`safety-phase.ts`). */
  allowedFaults: "all" | "mild" | "none";
  /** Until this time no fault starts, and the safety phase goes on (`long-pauses.ts`). */
  quietUntilUs: number;
}

export const faultLimits: PerRun<FaultLimits> = perRun(({ knobs }) => ({
  fewestReplicas: knobs.replicas,
  losesGroups: false,
  allowedFaults: "all",
  quietUntilUs: 0,
}));

/** By `FAULT: reason`, how often a fault was due and was not injected. */
export const withheldFaults: PerRun<Map<string, number>> = perRun(() => new Map());

export function withheld(world: World, fault: string, reason: string): undefined {
  const [counts, name] = [withheldFaults(world), `${fault}: ${reason}`];
  counts.set(name, (counts.get(name) ?? 0) + 1);
}
