import type { Scenario } from "../sim/runs/scenario.ts";
import { merges } from "./merges.ts";
import { NO_WORKLOAD } from "../sim/workloads/spec.ts";

export const plugins: Scenario = {
  ...merges,
  name: "plugins",
  summary: "a coprocessor plugin reads and writes counters while regions split, merge and move",
  weight: 2,
  workload: { ...NO_WORKLOAD, pluginUsers: 3, thinkMs: 100 },
  network: "calm",
  safetyMs: 7000,
  extreme: [],
};
