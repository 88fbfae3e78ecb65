import type { Scenario } from "../sim/runs/scenario.ts";
import { CHANCE, WORKLOAD } from "./common.ts";

/**
 * Disks are slow, so locks outlast the transactions that they are of, and clients never rest: each
 * meets the same locks in one snapshot after another, and has to see through them each time.
 */
export const lastingLocks: Scenario = {
  name: "lasting-locks",
  summary: "locks outlast their transactions, and block successive snapshot reads",
  weight: 2,
  cluster: { stores: [3], members: [1], replicas: [3] },
  workload: {
    ...WORKLOAD,
    registers: 0,
    replicaReads: 0,
    inserts: 0,
    bank: 4,
    thinkMs: 1,
    splits: 6,
  },
  faults: [
    {
      type: "slow_disk",
      of: "any",
      times: [20, 100],
      chance: CHANCE,
      every: [200, 2000],
      lasts: [500, 4000],
    },
  ],
  network: "any",
  safetyMs: 10_000,
  livenessMs: 60_000,
  settings: "drawn",
  extreme: [],
};
