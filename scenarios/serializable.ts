import type { Scenario } from "../sim/runs/scenario.ts";
import { isolation } from "./isolation.ts";

export const serializable: Scenario = {
  ...isolation,
  name: "serializable",
  summary: "serializable transactions scan and change small tables, checked for dependency cycles",
  workload: {
    ...isolation.workload,
    recorded: 1,
    serializable: 6,
    collectors: 1,
    lifeTimesMs: [4000],
  },
  safetyMs: 8000,
};
