import type { Scenario } from "../sim/scenario.ts";
import { bank } from "./bank.ts";

/** Queries take many steps, on leaders and followers, under the faults of `bank`. */
export const coprocessor: Scenario = {
  ...bank,
  name: "coprocessor",
  summary:
    "pushed-down queries equal scans at their timestamps while rows change and regions split",
  workload: {
    ...bank.workload,
    bank: 1,
    deleters: 0,
    collectors: 1,
    thinkMs: 40,
    splits: 4,
    tableUsers: 6,
  },
  safetyMs: 12_000,
};
