import type { Scenario } from "../sim/runs/scenario.ts";
import {
  ANY_CLUSTER,
  LATE_TRANSACTION_CALLS,
  SERVER_CRASHES,
  SERVER_PARTITIONS,
  WORKLOAD,
} from "./common.ts";

/** Money moves between accounts of many regions, and none is made or lost. */
export const bank: Scenario = {
  name: "bank",
  summary:
    "transactions move money between regions while locks expire, leaders move and stores crash",
  weight: 5,
  cluster: ANY_CLUSTER,
  workload: {
    ...WORKLOAD,
    registers: 0,
    replicaReads: 0,
    inserts: 0,
    bank: 6,
    collectors: 2,
    lockResolvers: 1,
    deleters: 1,
    thinkMs: 60,
    splits: 6,
  },
  faults: [
    LATE_TRANSACTION_CALLS,
    { type: "transfer_leader", chance: 600_000, every: [200, 2000], lasts: [1, 1] },
    SERVER_CRASHES,
    SERVER_PARTITIONS,
    {
      type: "partition",
      shapes: ["isolate", "halves"],
      among: "everyone",
      chance: 300_000,
      every: [2000, 8000],
      lasts: [200, 2000],
    },
    { type: "pause", of: "stores", chance: 300_000, every: [1000, 5000], lasts: [100, 3000] },
    { type: "hold", chance: 300_000, every: [1000, 6000], lasts: [1000, 4000] },
    { type: "pause_client", chance: 500_000, every: [100, 2000], lasts: [100, 5000] },
  ],
  network: "any",
  safetyMs: 25_000,
  livenessMs: 60_000,
  settings: "drawn",
  extreme: [],
};
