/** What applications do with the client library beyond plain transactions. */
import type { Scenario } from "../sim/runs/scenario.ts";
import { NO_WORKLOAD } from "../sim/workloads/spec.ts";
import { mergesTransactions } from "./merges.ts";

/** The bank brings the final audit of locks and records. */
const BASE = { ...NO_WORKLOAD, bank: 1, thinkMs: 1000 };

export const applications: Scenario = {
  ...mergesTransactions,
  name: "applications",
  summary:
    "expiry, hot keys and deleteRange on shared keys, with GC, watches, backups and flashback",
  weight: 19,
  cluster: { stores: [1, 3, 3], members: [1], replicas: [3] },
  workload: {
    ...BASE,
    applications: ["expiry", "expiry", "expiry", "hot keys", "hot keys", "deleteRange"],
    collectors: 1,
    lifeTimesMs: [500, 2000],
  },
  safetyMs: 10_000,
  extreme: [],
};

export const sharedKeys: Scenario = {
  ...applications,
  name: "shared-keys",
  summary: "transactions, shared locks, expiry, imports and flashback write the same keys",
  weight: 1,
  workload: {
    ...applications.workload,
    thinkMs: 200,
    applications: ["shared keys", "shared keys", "expiry"],
  },
  safetyMs: 6000,
};
