import type { Scenario } from "../sim/runs/scenario.ts";
import { isolation } from "./isolation.ts";

export const serializable: Scenario = {
  ...isolation,
  name: "serializable",
  summary: "concurrent serializable transactions read and scan a few keys, and write others",
  weight: 7,
  cluster: { stores: [1, 3, 3], members: [1], replicas: [3] },
  // Released schedules name twelve clients.
  workload: {
    ...isolation.workload,
    recorded: 4,
    applications: ["serializable", "serializable", "serializable"],
    collectors: 1,
    lifeTimesMs: [4000],
    thinkMs: 500,
  },
  network: "calm",
  safetyMs: 8000,
};
