import type { Scenario } from "../sim/runs/scenario.ts";
import { bank } from "./bank.ts";
import { NO_WORKLOAD } from "../sim/workloads/spec.ts";

export const permissions: Scenario = {
  ...bank,
  name: "permissions",
  summary: "users gain and lose grants while stores crash and lose contact with PD",
  weight: 3,
  workload: { ...NO_WORKLOAD, bank: 1, users: true, lockResolvers: 1, thinkMs: 200, splits: 2 },
  extreme: [...bank.extreme, "placementCheckpointEntries"],
  network: "calm",
  safetyMs: 12_000,
};
