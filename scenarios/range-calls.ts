import type { Scenario } from "../sim/runs/scenario.ts";
import { NO_WORKLOAD } from "../sim/workloads/spec.ts";
import { CHANCE, SERVER_CRASHES } from "./common.ts";

export const rangeCalls: Scenario = {
  name: "range-calls",
  summary: "stores count and delete ranges that others write, lock and split",
  weight: 11,
  cluster: { stores: [1, 3], members: [1], replicas: [3] },
  workload: {
    ...NO_WORKLOAD,
    rangeCallers: 3,
    collectors: 1,
    lifeTimesMs: [500, 5000],
    thinkMs: 20,
  },
  faults: [
    { ...SERVER_CRASHES, chance: 300_000, every: [1000, 3000] },
    { type: "transfer_leader", chance: CHANCE, every: [200, 1000], lasts: [1, 1] },
  ],
  network: "any",
  safetyMs: 4000,
  livenessMs: 120_000,
  settings: "usual",
  extreme: ["readSliceWork"],
};
