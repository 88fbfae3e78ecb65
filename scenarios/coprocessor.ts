import type { Scenario } from "../sim/runs/scenario.ts";
import { bank } from "./bank.ts";
import { NO_WORKLOAD } from "../sim/workloads/spec.ts";

/** Queries take many steps, on leaders and followers, under the faults of `bank`. */
export const coprocessor: Scenario = {
  ...bank,
  name: "coprocessor",
  summary:
    "pushed-down queries equal scans at their timestamps while rows change and regions split",
  weight: 27,
  cluster: { stores: [3], members: [1], replicas: [3] },
  workload: {
    ...NO_WORKLOAD,
    bank: 1,
    collectors: 1,
    lifeTimesMs: [1000, 4000],
    thinkMs: 150,
    splits: 3,
    tableUsers: 4,
  },
  network: "calm",
  safetyMs: 7000,
};
