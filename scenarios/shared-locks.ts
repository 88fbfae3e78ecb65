import type { Scenario } from "../sim/runs/scenario.ts";
import { bank } from "./bank.ts";
import { NO_WORKLOAD } from "../sim/workloads/spec.ts";

export const sharedLocks: Scenario = {
  ...bank,
  name: "shared-locks",
  summary: "foreign key checks hold shared locks on rows that other transactions update",
  weight: 2,
  workload: {
    ...NO_WORKLOAD,
    bank: 1,
    sharedLockers: 5,
    lockResolvers: 1,
    collectors: 1,
    lifeTimesMs: [4000],
    thinkMs: 80,
    splits: 4,
  },
  network: "calm",
  safetyMs: 12_000,
};
