import { NO_WORKLOAD, type Scenario } from "../sim/scenario.ts";
import { mergesTransactions } from "./merges.ts";

export const backups: Scenario = {
  ...mergesTransactions,
  name: "backups",
  summary: "backups and restores are interrupted and resumed under load, GC, splits and merges",
  workload: {
    ...NO_WORKLOAD,
    bank: 2,
    deleters: 1,
    collectors: 1,
    lifeTimesMs: [200, 1000],
    backups: 2,
    thinkMs: 100,
    splits: 5,
  },
  network: "calm",
  safetyMs: 12_000,
  extreme: [],
};
