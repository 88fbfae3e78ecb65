import type { Scenario } from "../sim/runs/scenario.ts";
import { WORKLOAD } from "./common.ts";

/** A short load makes some regions. The faults are those of the operator's test, and never end. */
export const approvedChanges: Scenario = {
  name: "approved-changes",
  summary: "an operator stops and removes what the check approves, and writes must go on",
  weight: 2,
  cluster: { stores: [3, 3, 4, 5], members: [3, 3, 5], replicas: [3, 3, 3, 1, 5] },
  workload: { ...WORKLOAD, registers: 2, thinkMs: 100, splits: 3 },
  faults: [],
  faultRules: [],
  network: "calm",
  safetyMs: 3000,
  livenessMs: 60_000,
  settings: "usual",
  extreme: [],
  endsWithOperator: true,
};
