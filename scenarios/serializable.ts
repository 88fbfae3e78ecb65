import type { Scenario } from "../sim/runs/scenario.ts";
import { isolation } from "./isolation.ts";

export const serializable: Scenario = {
  ...isolation,
  name: "serializable",
  summary: "concurrent serializable transactions read and scan a few keys, and write others",
  cluster: { stores: [1, 3, 3], members: [1], replicas: [3] },
  workload: {
    callers: ["calls", "splits"],
    applications: ["serializable", "serializable"],
    lockResolvers: 1,
    collectors: 1,
    lifeTimesMs: [4000],
    thinkMs: 200,
  },
  network: "calm",
  safetyMs: 4000,
};
