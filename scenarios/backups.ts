import type { Scenario } from "../sim/runs/scenario.ts";
import { mergesTransactions } from "./merges.ts";
import { NO_WORKLOAD } from "../sim/workloads/spec.ts";

export const backups: Scenario = {
  ...mergesTransactions,
  name: "backups",
  summary: "backups and restores are interrupted and resumed under load, GC, splits and merges",
  weight: 2,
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

export const logBackups: Scenario = {
  ...backups,
  name: "log-backups",
  summary:
    "logs of backups are interrupted, resumed and restored, also across imports and deletions",
  weight: 16,
  workload: { ...backups.workload, bank: 1, backups: 0, logBackups: 3, thinkMs: 250 },
  safetyMs: 12_000,
};

export const restoreInPlace: Scenario = {
  ...backups,
  name: "restore-in-place",
  summary: "backups are restored over changed keys, with interruptions",
  weight: 2,
  workload: { ...backups.workload, bank: 1, deleters: 0, backups: 0, replacers: 2, thinkMs: 400 },
  safetyMs: 6000,
};

export const br: Scenario = {
  ...backups,
  name: "br",
  summary: "BR backs up to SST files and restores them under load, GC, splits and merges",
  weight: 7,
  workload: { ...backups.workload, backups: 0, brUsers: 2, deleters: 2 },
};
