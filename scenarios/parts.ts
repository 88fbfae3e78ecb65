/** Parts of the engine that are simulated alone. */
import type { Part } from "../sim/parts/part.ts";
import type { Scenario } from "../sim/runs/scenario.ts";

export const partScenario = (name: string, summary: string, part: Part): Scenario => ({
  name,
  summary,
  part,
  cluster: { stores: [0], members: [0], replicas: [0] },
  workload: { thinkMs: 1 },
  faults: [],
  network: "calm",
  safetyMs: 0,
  livenessMs: 0,
  settings: "usual",
  extreme: [],
});

export const PART_SCENARIOS: readonly Scenario[] = [];
