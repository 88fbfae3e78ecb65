import type { Scenario } from "../sim/runs/scenario.ts";
import { WORKLOAD } from "./common.ts";

/** Most data is removed again while followers are down, disks fill up and replicas move. */
export const churn: Scenario = {
  name: "churn",
  summary: "raw data is deleted or expires; disk space and the Raft log must shrink",
  weight: 10,
  cluster: { stores: [3, 3, 4], members: [1], replicas: [3] },
  workload: { ...WORKLOAD, registers: 2, timestamps: 0, thinkMs: 100, churn: "raw" },
  faults: [
    {
      type: "crash",
      of: "stores",
      power: "sometimes",
      chance: 600_000,
      every: [1000, 6000],
      lasts: [100, 6000],
    },
    {
      type: "partition",
      shapes: ["isolate"],
      among: "stores",
      chance: 400_000,
      every: [1000, 6000],
      lasts: [1000, 8000],
    },
    { type: "full_disk", of: "any", chance: 400_000, every: [1000, 5000], lasts: [500, 6000] },
    { type: "drain_store", chance: 400_000, every: [2000, 8000], lasts: [2000, 6000] },
  ],
  network: "any",
  safetyMs: 20_000,
  livenessMs: 60_000,
  settings: "drawn",
  extreme: ["spaceCheckMs", "segmentBytes"],
  deviations: { "store.region.raw.ttlEnabled": "the workload writes values that expire" },
};

export const churnTransactions: Scenario = {
  ...churn,
  name: "churn-transactions",
  summary: "transactions delete their data; GC must give the disk space back",
  weight: 2,
  deviations: {},
  workload: {
    ...churn.workload,
    registers: 0,
    replicaReads: 0,
    inserts: 0,
    bank: 1,
    collectors: 1,
    deleters: 1,
    thinkMs: 200,
    churn: "transactional",
  },
};
